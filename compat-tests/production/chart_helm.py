"""The chart, its last release, and a parent chart to give to Helm."""

import json
import shutil
import subprocess
from pathlib import Path

from commands import run

ROOT = Path(__file__).parents[2]
CHART = ROOT / "docker/chart"
# As `helm package` made it. Its installations have to go on working.
RELEASED = Path(__file__).with_name("chart-0.1.14.tgz")


def helm(*arguments: object, **values: object) -> subprocess.CompletedProcess[str]:
    """It is for the caller to see whether it has failed."""
    return run("helm", *arguments, "--set-json", json.dumps(values), check=False)


def parent_of(chart: Path, folder: Path) -> Path:
    """A chart without templates that is named like its folder, and has `chart` as its dependency `kafka`."""
    (folder / "charts").mkdir(parents=True)
    dependency = {"name": "highwater", "version": "*", "alias": "kafka", "condition": "kafka.enabled"}
    parent = {"apiVersion": "v2", "name": folder.name, "version": "1.0.0", "dependencies": [dependency]}
    (folder / "Chart.yaml").write_text(json.dumps(parent))
    if chart.is_dir():
        shutil.copytree(chart, folder / "charts/highwater")
    else:
        shutil.copy(chart, folder / "charts")
    return folder
