"""fsspec's own conformance suite, on both kinds of file system."""

import pytest
from fsspec.tests import abstract

import atoll
from atoll.fsspec import AtollFileSystem


@pytest.fixture(scope="module", params=[atoll.Volume, atoll.NetworkFileSystem], ids=["volume", "nfs"])
def root(request, single_node):
    with request.param.ephemeral(client=single_node.client()) as handle:
        yield handle.object_id


class Fixtures(abstract.AbstractFixtures):
    @pytest.fixture
    def fs(self, single_node):
        return AtollFileSystem(data_dir=single_node.directory)

    @pytest.fixture
    def fs_path(self, root, name):
        return f"{root}/{name}"

    def _glob_edge_cases_files(self, some_fs, some_join, some_path):
        """Most of the suite uses this tree, so it is built once and then copied."""
        if not isinstance(some_fs, AtollFileSystem):
            return super()._glob_edge_cases_files(some_fs, some_join, some_path)
        template = f"{some_path.partition('/')[0]}/template"
        if not some_fs.exists(template):
            super()._glob_edge_cases_files(some_fs, some_join, template)
        some_fs.copy(f"{template}/source", f"{some_path}/source", recursive=True)
        return f"{some_path}/source"


@pytest.mark.quick_cases(3)
class TestCopy(abstract.AbstractCopyTests, Fixtures):
    pass


# Downloads and uploads expand their paths in fsspec, in the same way for both kinds.
@pytest.mark.long(root=atoll.NetworkFileSystem)
@pytest.mark.quick_cases(3)
class TestGet(abstract.AbstractGetTests, Fixtures):
    pass


@pytest.mark.long(root=atoll.Volume)
@pytest.mark.quick_cases(3)
class TestPut(abstract.AbstractPutTests, Fixtures):
    pass


class TestPipe(abstract.AbstractPipeTests, Fixtures):
    pass


class TestOpen(abstract.AbstractOpenTests, Fixtures):
    pass
