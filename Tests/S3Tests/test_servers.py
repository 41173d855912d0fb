"""The fault tests rely on these properties of the servers."""

import pytest
from botocore.exceptions import EndpointConnectionError, ReadTimeoutError

from servers import Garage, MinIO, s3_client


@pytest.mark.long
@pytest.mark.parametrize("kind", [MinIO, Garage])
def test_objects_survive_a_pause_and_a_restart(kind, tmp_path):
    with kind(tmp_path) as server:
        bucket = server.make_bucket()
        server.client.put_object(Bucket=bucket, Key="key", Body=b"value")
        probe = s3_client(server.endpoint, server.access_key_id, server.secret_access_key, server.region, read_timeout=0.2)

        server.pause()
        with pytest.raises(ReadTimeoutError):
            probe.list_buckets()
        server.resume()
        assert server.objects(bucket) == {"key": 5}

        server.stop()
        with pytest.raises(EndpointConnectionError):
            probe.list_buckets()
        server.start()
        assert server.client.get_object(Bucket=bucket, Key="key")["Body"].read() == b"value"
