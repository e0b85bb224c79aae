"""Fetches the models that speak and listen from Hugging Face, each once and at one revision."""

import os
from dataclasses import dataclass

from testkit import environment


@dataclass(frozen=True)
class Model:
    repository: str
    # A commit: what it names stays as it is.
    revision: str
    files: tuple


# A woman's voice, trained from nothing but recordings in the public domain (LJ Speech).
VOICE = Model("rhasspy/piper-voices", "787e2bde51f316fdd6727dbe37b765f37c766413",
              ("en/en_US/ljspeech/medium/en_US-ljspeech-medium.onnx",
               "en/en_US/ljspeech/medium/en_US-ljspeech-medium.onnx.json"))
# OpenAI's Whisper, the smallest one that hears English only: it mishears half as many words as the one for all languages.
EAR = Model("Xenova/whisper-tiny.en", "79fb389fc764e7c395bd330e9531d9d32ada7049",
            ("config.json", "vocab.json", "added_tokens.json", "onnx/encoder_model_quantized.onnx",
             "onnx/decoder_model_merged_quantized.onnx"))


def fetch(model):
    """The model's directory. Where the model can't be had, the program ends with 77."""
    os.environ.setdefault("HF_HUB_DISABLE_PROGRESS_BARS", "1")
    import huggingface_hub  # noqa: PLC0415 (reads the environment)

    directory = environment.target() / "video/models" / model.repository
    try:
        for file in model.files:
            huggingface_hub.hf_hub_download(
                model.repository, file, revision=model.revision, local_dir=directory)
    except OSError as error:
        reason = str(error).strip().partition("\n")[0]
        environment.fail(f"the model {model.repository} can't be fetched: {reason}",
                         "huggingface.co, or a copy of it (HF_ENDPOINT)", code=77)
    return directory
