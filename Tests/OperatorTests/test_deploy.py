"""The steps of the deploy guide."""


def test_three_founders_form_a_cluster(deploy):
    deployment = deploy(3).start()
    deployment.cli("volume", "create", "data")
    deployment.cli("volume", "put", "data", "-", "/hello", input="hello")
    assert (
        deployment.cli("volume", "get", "data", "/hello", "-", variables={"ATOLL_ENDPOINT": deployment.nodes[2].address}).stdout == "hello"
    )
