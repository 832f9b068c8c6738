from support import PROJECT, run_python


def test_the_models_match_the_openapi_document() -> None:
    run_python(PROJECT / "scripts/generate_models.py", "--check")
