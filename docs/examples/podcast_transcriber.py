"""Transcribes an episode's segments in parallel. Audio, metadata and transcripts persist on a network file system."""

import hashlib
import io
import json
import shutil
import subprocess
import wave
from pathlib import Path

import av
import httpx
from pocketsphinx import Decoder, Segmenter  # type: ignore[import-untyped]

import atoll as modal

app = modal.App("podcast-transcriber")
store = modal.NetworkFileSystem.from_name("example-podcasts", create_if_missing=True)
ROOT = Path("/podcasts")
RATE = 16_000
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


@app.function(network_file_systems={"/podcasts": store}, timeout=4 * 3600)
def transcribe_episode(episode: str, source: str) -> None:
    folder, resampler = ROOT / episode, av.AudioResampler("s16", "mono", RATE)
    with av.open(str(folder / "raw_audio")) as raw, (folder / "audio.pcm").open("wb") as output:
        for frame in (each for decoded in raw.decode(audio=0) for each in resampler.resample(decoded)):
            output.write(bytes(frame.planes[0])[: 2 * frame.samples])
        output.write(bytes(2 * RATE))  # A second of silence ends the last segment.
    with (folder / "audio.pcm").open("rb") as audio:
        segments = [(speech.start_time, speech.end_time) for speech in Segmenter().segment(audio)]
    (folder / "metadata.json").write_text(json.dumps({"source": source, "segments": segments}))
    print(f"transcribing {len(segments)} segments in parallel")
    lines = transcribe_segment.starmap((episode, start, end) for start, end in segments)
    # The transcript marks the episode as finished, so it must appear whole.
    (folder / "partial.txt").write_text("".join(f"{line}\n" for line in lines))
    (folder / "partial.txt").replace(folder / "transcript.txt")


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
    episode = hashlib.sha256(content).hexdigest()[:12]
    if store.listdir(f"/{episode}/transcript.*"):
        print(f"episode {episode} is already transcribed")
    else:
        store.write_file(f"/{episode}/raw_audio", io.BytesIO(content))
        transcribe_episode.remote(episode, audio or "flite")
    print(b"".join(store.read_file(f"/{episode}/transcript.txt")).decode(), end="")
