# Three small images for ../../image-table.ts. Like that of Redis, they work in /data.
ARG BASE_IMAGE
FROM ${BASE_IMAGE} AS tools
RUN pick() { folder=$1; shift; mkdir $folder; cp --parents -L "$@" $(ldd "$@" | grep -o ' /[^ ]*\|/lib[^ ]*/ld-[^ ]*') $folder; } \
  && pick /perl /usr/bin/perl && pick /shell /bin/sh /bin/chown /usr/bin/setpriv \
  && mkdir /perl/etc && echo 'app:x:1234:1234::/data:' >/perl/etc/passwd && echo 'app:x:1234:' >/perl/etc/group

FROM scratch AS common
COPY --from=tools /perl /
ARG GREETING
ENV GREETING=$GREETING

FROM common AS ownuser
COPY --chown=1234:1234 src /data
WORKDIR /data
USER app
ENTRYPOINT ["perl", "report.pl", "1234"]
CMD ["two words", "$$", "$(HOME)"]

FROM common AS noshell
COPY src /data
WORKDIR /data
ENTRYPOINT ["perl", "report.pl", "0"]
CMD ["two words", "$$", "$(HOME)"]

FROM noshell AS dropsrights
COPY --from=tools /shell /
ENTRYPOINT ["sh", "-c", "chown app . && exec setpriv --reuid=1234 --regid=1234 --clear-groups perl report.pl 1234 \"$@\"", "sh"]
CMD ["two words", "$$", "$(HOME)"]
