# SPDX-License-Identifier: BSD-3-Clause
"""The objects of a kustomization, as `kubectl kustomize` builds them, but without the hash suffix of ConfigMap names.

Only the fields that packaging/kubernetes uses are supported. tests/chaos/test_manifests.py compares the result with kubectl's.
"""
import importlib.util
from pathlib import Path
from typing import Any

Object = dict[str, Any]
KUSTOMIZATION_FIELDS = {"apiVersion", "kind", "resources", "configMapGenerator"}


def missing_requirement() -> str | None:
    return None if importlib.util.find_spec("yaml") else "tools/chaos --kubernetes needs python3-yaml"


def parse(text: str) -> list[Object]:
    import yaml  # type: ignore[import]  # the other modes of tools/chaos do not need it
    return list(yaml.safe_load_all(text))


def build(directory: Path) -> list[Object]:
    (kustomization,) = parse((directory / "kustomization.yaml").read_text())
    if kustomization.keys() - KUSTOMIZATION_FIELDS:
        raise ValueError(f"{directory}: unsupported fields {sorted(kustomization.keys() - KUSTOMIZATION_FIELDS)}")
    objects: list[Object] = []
    for path in (directory / name for name in kustomization.get("resources", [])):
        objects += build(path) if path.is_dir() else parse(path.read_text())
    for generator in kustomization.get("configMapGenerator", []):
        if generator.get("behavior") != "merge":
            objects.append({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": generator["name"]}, "data": {}})
        find(objects, "ConfigMap", generator["name"])["data"] |= {name: (directory / name).read_text() for name in generator["files"]}
    return objects


def find(objects: list[Object], kind: str, name: str | None = None) -> Object:
    found = [one for one in objects if one["kind"] == kind and name in (None, one["metadata"]["name"])]
    if len(found) != 1:
        raise ValueError(f"the manifests have {len(found)} objects of the kind {kind}" + (f" with the name {name}" if name else ""))
    return found[0]


def container_port(container: Object, port: str | int) -> int:
    return port if isinstance(port, int) else {one["name"]: int(one["containerPort"]) for one in container["ports"]}[port]
