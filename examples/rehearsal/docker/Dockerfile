FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends python3-pip curl
ARG VERSION
RUN pip install --no-cache-dir --break-system-packages pysyncobj==$VERSION
WORKDIR /app
COPY src .
USER nobody
CMD ["python3", "replica.py"]
