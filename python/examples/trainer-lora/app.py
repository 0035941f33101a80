# SPDX-License-Identifier: Apache-2.0
"""Text classification with Hugging Face's Trainer, with or without LoRA. `train` and `test` are CSV files."""

from pathlib import Path
from typing import Any

import torch
from peft import LoraConfig, get_peft_model
from torch.utils.data import Dataset, StackDataset
from transformers import (
    AutoModelForSequenceClassification,
    AutoTokenizer,
    PrinterCallback,
    Trainer,
    TrainingArguments,
)

import anabranch

PRETRAINED = "sentence-transformers/all-MiniLM-L6-v2"
TEXT, LABEL = "text", "topic"
CLASSES = ["asyncio", "email", "importlib", "logging", "unittest", "xml"]


def make_model(extra: dict[str, str]) -> torch.nn.Module:
    base = AutoModelForSequenceClassification.from_pretrained(PRETRAINED, id2label=dict(enumerate(CLASSES)))
    rank = int(extra["rank"])
    if not rank:  # a block schedule trains the layers in turn
        base.base_model.embeddings.requires_grad_(False)
        return base
    return get_peft_model(base, LoraConfig(task_type="SEQ_CLS", r=rank, lora_alpha=2 * rank))


def publish_options(extra: dict[str, str]) -> dict[str, Any]:
    """Each site loads the frozen weights itself, so only the trained ones are sent."""
    return {"base": "external"}


def load_data(paths: dict[str, Path], extra: dict[str, str]) -> dict[str, Any]:
    tokenizer = AutoTokenizer.from_pretrained(PRETRAINED)

    def read(path: Path) -> Dataset:
        table = anabranch.read_table(path, text=[TEXT], categories={LABEL: CLASSES})
        tokens = tokenizer(table[TEXT].tolist(), max_length=int(extra["tokens"]), truncation=True,
                           padding=True, return_tensors="pt")
        return StackDataset(**tokens, labels=torch.tensor(table[LABEL].tolist()))

    training = read(paths["train"]) if "train" in paths else None  # an evaluator has none
    return {"data": training, "test": read(paths["test"])}


def fit(model: torch.nn.Module, ask: anabranch.Ask, dataset: Dataset) -> dict[str, float]:
    arguments = TrainingArguments(
        output_dir=str(ask.folder),
        max_steps=ask.steps,
        learning_rate=ask.learning_rate,
        lr_scheduler_type="constant",  # the default would decay to zero in every round
        seed=ask.seed32,  # the default would repeat the same batches in every round
        # A site with max_memory chooses a micro-batch that fits, and must train on the CPU.
        per_device_train_batch_size=ask.micro_batch_size,
        gradient_accumulation_steps=ask.batch_size // ask.micro_batch_size,
        use_cpu=True,
        save_strategy="no", report_to="none", disable_tqdm=True)
    trainer = Trainer(model, arguments, train_dataset=dataset)
    trainer.remove_callback(PrinterCallback)
    return {"loss": trainer.train().training_loss}
