"""Uses a node's Consul API through py-consul or python-consul2, whichever is on PYTHONPATH.

Usage: client.py exercise PORT TOKEN
       client.py watch PORT TOKEN KEY SERVICE
"""

import os
import sys
import threading
import time
from typing import Any, Callable, Optional

import consul
import requests


def expect_error(call: Callable[[], object], text: str) -> None:
    try:
        call()
    except consul.ConsulException as error:
        assert text in str(error), error
    else:
        raise AssertionError(f"expected an error that contains {text!r}")


def exercise_keys(client: consul.Consul) -> None:
    values = {
        "t/random": os.urandom(4096),
        "t/empty": b"",
        "t/with space": "é\n".encode(),
        "t/a%2Fb": b"percent",
        "t/directory/": b"slash",
    }
    for key, value in values.items():
        assert client.kv.put(key, value) is True
        entry = client.kv.get(key)[1]
        assert (entry["Key"], entry["Value"] or b"") == (key, value), entry
    assert {entry["Key"]: entry["Value"] or b"" for entry in client.kv.get("t/", recurse=True)[1]} == values
    assert client.kv.get("t/", keys=True)[1] == sorted(values)
    assert client.kv.delete("t/", recurse=True) is True
    assert client.kv.get("t/empty")[1] is None


def exercise_services(client: consul.Consul) -> None:
    def passing() -> list[str]:
        return [entry["Service"]["ID"] for entry in client.health.service("web", passing=True, tag="v1")[1]]

    for name in ["web:1", "web:2"]:
        check = consul.Check.ttl("1h")
        assert client.agent.service.register("web", service_id=name, port=80, tags=["v1"], check=check)
    assert passing() == []
    for name in ["web:1", "web:2"]:
        assert client.agent.check.ttl_pass(f"service:{name}", notes="fine")
    assert passing() == ["web:1", "web:2"]
    assert client.agent.service.maintenance("web:1", "true", reason="upgrade")
    assert passing() == ["web:2"]
    assert client.agent.service.deregister("web:2")
    assert list(client.agent.services()) == ["web:1"]
    assert client.catalog.services()[1] == {"web": ["v1"]}


def exercise_rejections(client: consul.Consul, port: int) -> None:
    expect_error(client.session.create, "no sessions or locks")
    expect_error(lambda: client.kv.put("k", "v", cas=0), "consul_cas")
    check = consul.Check.http(f"http://127.0.0.1:{port}/", "1s")
    expect_error(lambda: client.agent.service.register("web", check=check), "set check_networks")
    expect_error(lambda: consul.Consul(host="127.0.0.1", port=port).kv.get("k"), "Permission denied")


def watch(read: Callable[[Optional[str]], tuple[str, Any]], describe: Callable[[Any], str]) -> None:
    """Prints a line for each change, and retries while the node restarts."""
    index = None
    while True:
        try:
            latest, data = read(index)
        except (consul.ConsulException, requests.RequestException):
            time.sleep(0.1)
            continue
        if latest != index:
            os.write(1, f"{describe(data) if data else 'no data'}\n".encode())
        index = latest


def main(command: str, port: str, token: str, key: str = "", service: str = "") -> None:
    def connect() -> consul.Consul:
        return consul.Consul(host="127.0.0.1", port=int(port), token=token)

    client = connect()
    if command == "exercise":
        exercise_keys(client)
        exercise_services(client)
        exercise_rejections(client, int(port))
        return
    keys = connect().kv
    arguments = (lambda index: keys.get(key, index=index), lambda entry: f"key {entry['Value'].decode()}")
    threading.Thread(target=watch, args=arguments, daemon=True).start()
    watch(
        lambda index: client.health.service(service, index=index, passing=True),
        lambda entries: f"port {entries[0]['Service']['Port']}",
    )


if __name__ == "__main__":
    main(*sys.argv[1:])
