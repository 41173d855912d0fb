"""A podcast transcriber. A schedule indexes a feed, a web API starts jobs, and each job transcribes its segments in parallel.

Audio, metadata and transcripts persist on a network file system. Dicts hold the index and the jobs in progress.
"""

import contextlib
import hashlib
import io
import json
import os
import shutil
import subprocess
import time
import uuid
import wave
from collections.abc import Iterator
from pathlib import Path
from typing import Any, BinaryIO
from xml.etree import ElementTree

import httpx

import atoll as modal

image = modal.Image.debian_slim().pip_install("av>=14", "fastapi>=0.110", "pocketsphinx>=5.0.4")
with image.imports():
    import av
    from pocketsphinx import Decoder, Segmenter  # type: ignore[import-untyped]

app = modal.App("podcast-transcriber", image=image)
store = modal.NetworkFileSystem.from_name("example-podcasts", create_if_missing=True)
index = modal.Dict.from_name("example-podcast-index", create_if_missing=True)
# Maps (episode, attempt) to the time at which the job counts as dead, unless it makes progress.
jobs = modal.Dict.from_name("example-podcast-jobs", create_if_missing=True)
FEED = os.environ.get("PODCAST_FEED", "")
PERIOD = modal.Period(seconds=int(os.environ.get("REFRESH_SECONDS", 4 * 3600)))
ROOT = Path("/podcasts")
RATE = 16_000
LEASE_S = 600
SCRIPT = ["Welcome to the show.", "Today we talk about computers around the world.", "Thank you for listening."]


def recognise(pcm: bytes) -> str:
    """Speech to text. The audio is mono, with 16,000 16-bit samples a second."""
    decoder = Decoder()
    decoder.start_utt()
    decoder.process_raw(pcm, full_utt=True)
    decoder.end_utt()
    return str(decoder.hyp().hypstr) if decoder.hyp() else ""


@app.function(network_file_systems={"/podcasts": store})
def transcribe_segment(episode: str, start: float, end: float) -> str:
    with (ROOT / episode / "audio.pcm").open("rb") as audio:
        audio.seek(2 * int(start * RATE))
        return f"[{start:6.1f} s] {recognise(audio.read(2 * int((end - start) * RATE)))}"


@contextlib.contextmanager
def replacing(path: Path) -> Iterator[BinaryIO]:
    """The file appears whole, even if a job is killed, or outlives its lease and runs beside the next one."""
    partial = path.with_name(f"partial-{uuid.uuid4().hex}")
    try:
        with partial.open("wb") as file:
            yield file
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)


def split_at_pauses(folder: Path) -> list[tuple[float, float]]:
    resampler = av.AudioResampler("s16", "mono", RATE)
    with av.open(str(folder / "raw_audio")) as raw, replacing(folder / "audio.pcm") as output:
        for frame in (each for decoded in raw.decode(audio=0) for each in resampler.resample(decoded)):
            output.write(bytes(frame.planes[0])[: 2 * frame.samples])
        output.write(bytes(2 * RATE))  # A second of silence ends the last segment.
    with (folder / "audio.pcm").open("rb") as audio:
        return [(speech.start_time, speech.end_time) for speech in Segmenter().segment(audio)]


@app.function(network_file_systems={"/podcasts": store}, timeout=4 * 3600)
def transcribe_episode(episode: str, url: str | None = None, attempt: int = 0) -> None:
    """Without `url`, the audio is already stored."""
    folder = ROOT / episode
    try:
        if url:
            folder.mkdir(exist_ok=True)
            with httpx.stream("GET", url, follow_redirects=True) as response, replacing(folder / "raw_audio") as file:
                file.writelines(response.raise_for_status().iter_bytes())
        segments = split_at_pauses(folder)
        with replacing(folder / "metadata.json") as file:
            file.write(json.dumps({"url": url, "segments": segments}).encode())
        print(f"transcribing {len(segments)} segments in parallel")
        with replacing(folder / "transcript.txt") as file:
            for line in transcribe_segment.starmap((episode, start, end) for start, end in segments):
                file.write(f"{line}\n".encode())
                jobs[episode, attempt] = time.time() + LEASE_S
    finally:
        jobs[episode, attempt] = 0


@app.function(schedule=PERIOD)
def refresh_index() -> None:
    if not FEED:
        print("there is no feed to index; set PODCAST_FEED to the URL of an RSS feed")
        return
    feed = ElementTree.fromstring(httpx.get(FEED, follow_redirects=True).raise_for_status().content)
    titles = {audio.attrib["url"]: item.findtext("title") for item in feed.iter("item") for audio in item.findall("enclosure[@url]")}
    index.update({short_hash(url.encode()): {"title": title, "url": url} for url, title in titles.items()})


@app.function()
@modal.concurrent(max_inputs=16)
@modal.asgi_app()
def web() -> object:
    from fastapi import FastAPI, HTTPException

    api = FastAPI(title="Podcast transcriber", docs_url="/")
    refresh_index.local()

    @api.get("/episodes")
    def episodes() -> dict[str, object]:
        return dict(index.items())

    @api.get("/episodes/{episode}")
    def status(episode: str) -> dict[str, Any]:
        if episode not in index:
            raise HTTPException(404, "unknown episode; see /episodes")
        attempt, text = current_attempt(episode), transcript(episode)
        state = "done" if text is not None else "running" if (episode, attempt) in jobs else "failed" if attempt else "new"
        return {"state": state, "attempt": attempt, "transcript": text}

    @api.post("/episodes/{episode}")
    def transcribe(episode: str) -> dict[str, bool]:
        """Of concurrent requests, only one starts a job."""
        found = status(episode)
        started = found["state"] != "done" and jobs.put((episode, found["attempt"]), time.time() + LEASE_S, skip_if_exists=True)
        if started:
            transcribe_episode.spawn(episode, index[episode]["url"], found["attempt"])
        return {"started": started}

    return api


def current_attempt(episode: str) -> int:
    """The first attempt that has not ended."""
    attempt = 0
    while jobs.get((episode, attempt), float("inf")) < time.time():
        attempt += 1
    return attempt


def transcript(episode: str) -> str | None:
    try:
        return b"".join(store.read_file(f"/{episode}/transcript.txt")).decode()
    except FileNotFoundError:
        return None


def short_hash(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:12]


def fetch(source: str) -> bytes:
    if source.startswith(("http://", "https://")):
        return httpx.get(source, follow_redirects=True).raise_for_status().content
    if source:
        return Path(source).read_bytes()
    if not shutil.which("flite"):
        raise SystemExit("cannot synthesise an episode: flite is not installed; run `apt-get install flite`, or pass --audio")
    sentences = (subprocess.check_output(["flite", "-voice", "awb", "-t", text, "-o", "/dev/stdout"]) for text in SCRIPT)
    with wave.open(episode := io.BytesIO(), "wb") as output:
        output.setparams((1, 2, RATE, 0, "NONE", ""))
        for sentence in sentences:
            output.writeframes(sentence[44:] + bytes(2 * RATE))  # Without its WAV header, and with a pause.
    return episode.getvalue()


@app.local_entrypoint()
def main(audio: str = "") -> None:
    """Transcribe the English speech in --audio, a file or URL. Without it, flite synthesises a short episode."""
    content = fetch(audio)
    episode = short_hash(content)
    if transcript(episode) is not None:
        print(f"episode {episode} is already transcribed")
    else:
        store.write_file(f"/{episode}/raw_audio", io.BytesIO(content))
        transcribe_episode.remote(episode)
    print(transcript(episode), end="")
