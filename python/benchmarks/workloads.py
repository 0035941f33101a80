# SPDX-License-Identifier: Apache-2.0
"""The models, batches and optimizers of the PyTorch site benchmark."""

from __future__ import annotations

import dataclasses
import functools
import importlib
from collections.abc import Callable
from typing import Any

import torch

CLASSES = 10
TINY = {"vocab_size": 100, "hidden_size": 16, "num_hidden_layers": 4, "num_attention_heads": 2}


@dataclasses.dataclass(frozen=True)
class Workload:
    """A model and its input. `architecture` is a class of Transformers or a model name of timm."""

    title: str
    architecture: str
    checkpoint: str | None
    shape: tuple[int, ...]
    lora: tuple[str, ...] = ()
    tiny: bool = False
    dtype: str | None = None

    @property
    def is_causal(self) -> bool:
        return self.architecture.endswith(("LMHeadModel", "ForCausalLM"))

    @property
    def is_resnet(self) -> bool:
        return self.architecture.startswith("resnet")

    def factory(self) -> Callable[[], torch.nn.Module]:
        """Imports all that the model needs, so that no import counts as the model's memory."""
        importlib.import_module("torch._dynamo")  # the first optimizer would import it
        if self.is_resnet:
            create = importlib.import_module("timm").create_model
            if self.tiny:
                return functools.partial(create, "test_resnet", num_classes=CLASSES)
            name = f"hf-hub:{self.checkpoint}" if self.checkpoint else self.architecture
            return functools.partial(create, name, pretrained=bool(self.checkpoint), num_classes=CLASSES)
        transformers: Any = importlib.import_module("transformers")
        transformers.logging.set_verbosity_error()
        transformers.logging.disable_progress_bar()
        peft = importlib.import_module("peft") if self.lora else None
        return functools.partial(self._transformer, getattr(transformers, self.architecture), peft)

    def _transformer(self, architecture: Any, peft: Any) -> torch.nn.Module:
        torch.manual_seed(0)
        options: dict[str, Any] = {"use_cache": False} if self.is_causal else {"num_labels": CLASSES}
        if self.dtype:
            options["dtype"] = self.dtype
        model: torch.nn.Module = (architecture(architecture.config_class(**TINY, **options)) if self.tiny
                                  else architecture.from_pretrained(self.checkpoint, **options))
        for module in model.modules():
            if isinstance(module, torch.nn.Embedding):
                module.requires_grad_(False)
        if peft:
            model = peft.get_peft_model(model, peft.LoraConfig(
                task_type="CAUSAL_LM" if self.is_causal else "SEQ_CLS", r=8, target_modules=list(self.lora),
                fan_in_fan_out=self.architecture.startswith("GPT2")))
        return model

    def batch(self) -> tuple[torch.Tensor, torch.Tensor]:
        """Random inputs and labels."""
        generator = torch.Generator().manual_seed(0)
        if len(self.shape) == 4:
            x = torch.randn((*self.shape[:2], 28, 28) if self.tiny else self.shape, generator=generator)
        else:
            x = torch.randint(5, 100 if self.tiny else 30_000, self.shape, generator=generator)
        return x, x if self.is_causal else torch.arange(len(x)) % CLASSES

    def optimizer(self, model: torch.nn.Module) -> torch.optim.Optimizer:
        if self.is_resnet:
            return torch.optim.SGD(model.parameters(), 0.01, 0.9)
        return torch.optim.AdamW(model.parameters(), 1e-4)

    def loss(self, model: Any, x: torch.Tensor, y: torch.Tensor) -> Any:
        return torch.nn.functional.cross_entropy(model(x), y) if self.is_resnet else model(x, labels=y).loss

    def __str__(self) -> str:
        weights = f"`{self.checkpoint}`" if self.checkpoint and not self.tiny else "random weights"
        return f"{self.title} ({weights}, batch {' × '.join(map(str, self.batch()[0].shape))})"


DISTILBERT = "DistilBertForSequenceClassification", "distilbert/distilbert-base-uncased"
DISTILGPT2 = "GPT2LMHeadModel", "distilbert/distilgpt2"
WORKLOADS = {
    "resnet18": Workload("ResNet-18", "resnet18", "timm/resnet18.a1_in1k", (16, 3, 128, 128)),
    "resnet34": Workload("ResNet-34", "resnet34", None, (32, 3, 128, 128)),
    "vit": Workload("ViT-S/14", "Dinov2ForImageClassification", "facebook/dinov2-small", (16, 3, 168, 168)),
    "minilm": Workload("MiniLM", "BertForSequenceClassification", "sentence-transformers/all-MiniLM-L6-v2",
                       (16, 64)),
    "distilbert": Workload("DistilBERT", *DISTILBERT, (16, 64)),
    "distilbert-lora": Workload("DistilBERT with LoRA", *DISTILBERT, (16, 64), ("q_lin", "v_lin")),
    "distilgpt2-lora": Workload("distilgpt2 with LoRA", *DISTILGPT2, (2, 32), ("c_attn",)),
    "distilgpt2-lora-8": Workload("distilgpt2 with LoRA", *DISTILGPT2, (8, 64), ("c_attn",)),
}
_llama = functools.partial(Workload, architecture="LlamaForCausalLM", lora=("q_proj", "v_proj"))
LARGE_BASES = {
    "smollm2": _llama("SmolLM2-135M", checkpoint="HuggingFaceTB/SmolLM2-135M-Instruct", shape=(8, 32),
                      dtype="float32"),
    "1b": _llama("1.24B Llama", checkpoint=None, shape=(1, 8), dtype="bfloat16"),
    "7b": _llama("6.74B Llama", checkpoint=None, shape=(1, 128), dtype="bfloat16"),
}
FULLY_TRAINED = {  # except for the embeddings
    "distilgpt2-full": Workload("distilgpt2", *DISTILGPT2, (4, 32)),
    "1b-full": Workload("1.24B Llama", "LlamaForCausalLM", None, (1, 8), dtype="float32"),
}


def workload(name: str, tiny: bool, checkpoint: str | None = None) -> Workload:
    work = (WORKLOADS | LARGE_BASES | FULLY_TRAINED)[name]
    return dataclasses.replace(work, tiny=tiny, checkpoint=checkpoint or work.checkpoint)
