import pytest

pytest.register_assert_rewrite("clients")

from clients import Clients  # noqa: E402


@pytest.fixture
def cluster(highwater_broker):
    """One broker, unless the test's marker asks for more."""
    return highwater_broker


@pytest.fixture
def clients(cluster):
    clients = Clients(cluster)
    yield clients
    clients.close()
