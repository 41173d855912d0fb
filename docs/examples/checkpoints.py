"""Training that is killed in one region and resumes in another, from checkpoints on a volume."""

import os
import pickle
import random
import signal
import uuid
from dataclasses import dataclass, field
from pathlib import Path

import atoll as modal

app = modal.App("checkpoints")
volume = modal.Volume.from_name("example-checkpoints", create_if_missing=True)
STEPS = 500


@dataclass
class State:
    """All that the next step depends on: the model, the optimiser and the position in the data."""

    step: int = 0
    weights: list[float] = field(default_factory=lambda: [0.0, 0.0])
    momentum: list[float] = field(default_factory=lambda: [0.0, 0.0])
    data: random.Random = field(default_factory=lambda: random.Random(1))


def learn(state: State) -> None:
    """One step of stochastic gradient descent on noisy samples of y = 3x + 2."""
    x = state.data.uniform(-1, 1)
    error = state.weights[0] * x + state.weights[1] - state.data.gauss(3 * x + 2, 0.1)
    for i, gradient in enumerate([error * x, error]):
        state.momentum[i] = 0.9 * state.momentum[i] + gradient
        state.weights[i] -= 0.003 * state.momentum[i]
    state.step += 1


@app.function(volumes={"/models": volume})
def train(run: str, kill_at: int | None = None) -> list[float]:
    checkpoint, partial = Path(f"/models/{run}.pickle"), Path(f"/models/{run}.partial")
    volume.reload()  # A warm worker may have an older snapshot.
    state: State = pickle.loads(checkpoint.read_bytes()) if checkpoint.exists() else State()
    print(f"{os.environ['ATOLL_REGION']}: starting at step {state.step}")
    while state.step < STEPS:
        learn(state)
        if state.step % 100 == 0:
            # The mount commits even a killed worker's files, so only a complete file gets the checkpoint's name.
            with partial.open("wb") as file:
                if state.step == kill_at:
                    os.kill(os.getpid(), signal.SIGKILL)
                pickle.dump(state, file)
            partial.replace(checkpoint)
            volume.commit(message=f"{run}: step {state.step}", wait="majority")
            print(f"  saved step {state.step}: y = {state.weights[0]:.4f}x + {state.weights[1]:.4f}")
    return state.weights


@app.local_entrypoint()
def main() -> None:
    """Kill a training run while it saves a checkpoint, resume it, and compare it with an uninterrupted run."""
    run, regions = uuid.uuid4().hex[:8], modal.Client.from_env().regions
    try:
        train.with_options(region=regions[0]).remote(run, kill_at=300)
    except modal.exception.ExecutionError as error:
        print(error)
    resumed = train.with_options(region=regions[-1]).remote(run)
    reference = State()
    while reference.step < STEPS:
        learn(reference)
    print(f"resumed:       {resumed}\nuninterrupted: {reference.weights}")
