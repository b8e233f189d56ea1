"""The exceptions and the warning of the package."""


class HighwaterError(Exception):
    """The base of the package's exceptions. Raised itself when a cluster is closed, has crashed or does not answer."""


class HighwaterWarning(UserWarning):
    """Warns of a mistake in a test, such as an injected request fault that no request triggered.

    With `Cluster(strict=True)`, the same mistake raises an exception instead.
    """


class StartError(HighwaterError):
    """The cluster did not start. The message ends with what the binary printed."""


class CallError(HighwaterError):
    """The control API refused a call.

    Attributes:
        call: The name of the method.
        status: 400 if the call is wrong, 409 if the state of the cluster does not allow it, and 504 if its effect did
            not come about within 25 s.
        message: What is wrong, in the cluster's words.
        field: The parameter that is wrong, if one is.
    """

    def __init__(self, call: str, status: int, message: str, field: str | None) -> None:
        # With every argument in `args`, the exception can be pickled, and so can leave a worker process.
        super().__init__(call, status, message, field)
        self.call = call
        self.status = status
        self.message = message
        self.field = field

    def __str__(self) -> str:
        about = f", field {self.field}" if self.field else ""
        return f"{self.call}: {self.message} (status {self.status}{about})"
