"""The types of the control API's JSON values.

Type checkers read the generated TypedDicts in models.pyi. At run time, each name is an alias of `dict`,
because the real definitions would need typing_extensions on Python 3.10.
"""


def __getattr__(name: str) -> type:
    if not name[:1].isupper():
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return dict
