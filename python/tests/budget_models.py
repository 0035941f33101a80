# SPDX-License-Identifier: Apache-2.0
"""Small random models, their data and training loops, for the tests of max_memory."""
from __future__ import annotations

import tempfile
from typing import Any

import torch
from torch import nn
from torch.nn import functional

import anabranch

CLASSES = 5


class Residual(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.conv1, self.conv2 = (nn.Conv2d(width, width, 3, padding=1, bias=False) for _ in range(2))
        self.norm1, self.norm2 = nn.BatchNorm2d(width), nn.BatchNorm2d(width)
        self.dropout = nn.Dropout(0.1)

    def forward(self, x: Any) -> Any:
        return torch.relu(x + self.norm2(self.conv2(self.dropout(torch.relu(self.norm1(self.conv1(x)))))))


def resnet() -> Any:
    return nn.Sequential(nn.Conv2d(3, 16, 3, padding=1), *(Residual(16) for _ in range(6)),
                         nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(16, CLASSES))


def chain() -> Any:
    """Its blocks are so shallow that their inputs are half of all activations."""
    units = [nn.Sequential(nn.Conv2d(16 if depth else 3, 16, 1), nn.BatchNorm2d(16), nn.ReLU(inplace=True))
             for depth in range(36)]
    return nn.Sequential(nn.Sequential(*units), nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(16, CLASSES))


def mlp(width: int = 1280, inplace: bool = True) -> Any:
    hidden = [layer for _ in range(4) for layer in (nn.Linear(width, width), nn.ReLU(inplace))]
    return nn.Sequential(nn.Linear(64, width), nn.ReLU(), *hidden, nn.Linear(width, CLASSES))


class Tagger(nn.Module):
    """A frozen table of 49 MiB for each of four fields, and a small trained head."""

    def __init__(self) -> None:
        super().__init__()
        self.tables = nn.ModuleList(nn.Embedding.from_pretrained(torch.ones(100_000, 128)) for _ in range(4))
        self.gru, self.head = nn.GRU(128, 32, batch_first=True), nn.Linear(32, CLASSES)

    def forward(self, x: Any) -> Any:
        fields = torch.stack([table(x[:, field]) for field, table in enumerate(self.tables)], 1)
        return self.head(self.gru(fields)[0][:, -1])


def group_norm() -> Any:
    layers = [(nn.Conv2d(before, after, 3, 2, 1), nn.GroupNorm(4, after), nn.ReLU())
              for before, after in ((3, 32), (32, 128), (128, 256))]
    return nn.Sequential(*(layer for group in layers for layer in group), nn.AdaptiveAvgPool2d(1),
                         nn.Flatten(), nn.Linear(256, CLASSES))


def bert_with_lora() -> Any:
    import peft

    adapter = peft.LoraConfig(task_type="SEQ_CLS", target_modules=["query", "value"])
    return peft.get_peft_model(bert(), adapter)


def vit() -> Any:
    import transformers

    return transformers.ViTForImageClassification(transformers.ViTConfig(
        hidden_size=48, num_hidden_layers=4, num_attention_heads=4, intermediate_size=192, image_size=64,
        patch_size=4, num_labels=CLASSES))


def bert() -> Any:
    import transformers

    return transformers.AutoModelForSequenceClassification.from_config(transformers.BertConfig(
        vocab_size=1000, hidden_size=64, num_hidden_layers=4, num_attention_heads=4, intermediate_size=256,
        num_labels=CLASSES))


def gpt2_base() -> Any:
    """Its tied embedding and head take 146 MiB."""
    import transformers

    return transformers.GPT2LMHeadModel(transformers.GPT2Config(
        vocab_size=100_000, n_embd=384, n_layer=2, n_head=4, n_positions=16))


def small_gpt2() -> Any:
    """The logits of one row take 7 MiB."""
    import transformers

    return transformers.GPT2LMHeadModel(transformers.GPT2Config(
        vocab_size=30_000, n_embd=8, n_layer=1, n_head=2, n_positions=64))


def with_lora(base: Any) -> Any:
    import peft

    return peft.get_peft_model(base, peft.LoraConfig(r=4, target_modules=["c_attn"], fan_in_fan_out=True))


def data_of(model: str, rows: int, seed: int) -> tuple[Any, ...]:
    random = torch.Generator().manual_seed(seed)
    labels = torch.randint(CLASSES, (rows,), generator=random)
    if model == "gpt2":
        tokens = torch.randint(100_000, (rows, 4), generator=random)
        return ({"input_ids": tokens, "labels": tokens},)
    if model == "small gpt2":
        tokens = torch.randint(30_000, (rows, 64), generator=random)
        return ({"input_ids": tokens, "labels": tokens.masked_fill(torch.arange(64) < 48, -100)},)
    if model == "tagger":
        return torch.randint(100_000, (rows, 4), generator=random), labels
    if model.endswith("bert"):  # one long text near the end
        lengths = torch.randint(4, 24, (rows,), generator=random)
        lengths[-2] = 192
        mask = (torch.arange(192) < lengths[:, None]).long()
        tokens = torch.randint(1000, (rows, 192), generator=random)
        return ({"input_ids": tokens, "attention_mask": mask, "labels": labels},)
    shape = {"mlp": (64,), "vit": (3, 64, 64)}.get(model.split()[-1], (3, 48, 48))
    return torch.randn(rows, *shape, generator=random), labels


def batches(ask: Any, data: tuple[Any, ...]) -> Any:
    """Texts are padded to the longest of their batch."""
    rows = len(data[0]["labels"] if len(data) == 1 else data[1])
    for chosen in torch.randperm(rows).split(ask.batch_size):
        if len(data) == 2:
            yield data[0][chosen], data[1][chosen]
        else:
            yield (collate([{name: column[row] for name, column in data[0].items()} for row in chosen]),)


def collate(rows: list[dict[str, Any]]) -> dict[str, Any]:
    batch = {name: torch.stack([row[name] for row in rows]) for name in rows[0]}
    if "attention_mask" not in batch:
        return batch
    length = int(batch["attention_mask"].sum(1).max())
    return {name: column[:, :length] if column.ndim == 2 else column for name, column in batch.items()}


def loss_of(model: Any, batch: Any) -> Any:
    if isinstance(batch, dict):
        return model(**batch).loss
    output = model(batch[0])
    return functional.cross_entropy(getattr(output, "logits", output), batch[1])


def plain(model: Any, ask: Any, *data: Any, split: bool = False, persist: bool = False) -> None:
    torch.manual_seed(ask.seed)
    optimizer = torch.optim.AdamW([p for p in model.parameters() if p.requires_grad], ask.learning_rate)
    if persist:
        ask.persist(optimizer)
    model.train()
    for _ in ask.each_epoch(model, optimizer):
        for batch in batches(ask, data):
            optimizer.zero_grad()
            whole = [(batch[0] if len(batch) == 1 else batch, 1)]
            for part, share in ask.micro_batches(*batch) if split else whole:
                (loss_of(model, part) * share).backward()
            optimizer.step()


def split(model: Any, ask: Any, *data: Any) -> None:
    plain(model, ask, *data, split=True)


def surprising(model: Any, ask: Any, *data: Any) -> None:
    """Needs more in a round than in its dry run."""
    ballast = torch.ones(60 << 20 if ask.round else 1, dtype=torch.uint8)
    split(model, ask, *data)
    del ballast


def unplannable(model: Any, ask: Any, *data: Any) -> None:
    if ask.purpose == "plan":
        raise ValueError("all outputs are equal")
    plain(model, ask, *data)


def many_shapes(model: Any, ask: Any, *data: Any) -> None:
    """A long run with texts of many lengths makes oneDNN generate a kernel for each."""
    for length in range(2, 1000 if ask.round else 3):
        functional.gelu(torch.ones(length, requires_grad=True)).sum().backward()


def private(model: Any, ask: Any, *data: Any) -> Any:
    optimizer = torch.optim.SGD(model.parameters(), ask.learning_rate)
    rows = data if len(data) > 1 else data[0]
    return anabranch.dp_sgd(model, ask, optimizer, rows, functional.cross_entropy)


def trainer(model: Any, ask: Any, columns: dict[str, Any]) -> None:
    import transformers

    rows = [{name: column[row] for name, column in columns.items()} for row in range(len(columns["labels"]))]
    with tempfile.TemporaryDirectory() as folder:
        arguments = transformers.TrainingArguments(
            folder, per_device_train_batch_size=ask.micro_batch_size, num_train_epochs=ask.epochs,
            gradient_accumulation_steps=-(-ask.batch_size // ask.micro_batch_size), use_cpu=True,
            learning_rate=ask.learning_rate, save_strategy="no", report_to=[], disable_tqdm=True)
        transformers.Trainer(model, arguments, collate, rows).train()


MODELS = {"mlp": mlp, "narrow mlp": lambda: mlp(512, inplace=False), "resnet": resnet, "vit": vit,
          "bert": bert, "gpt2": lambda: with_lora(gpt2_base()), "tagger": Tagger,
          "convnet": group_norm, "lora bert": bert_with_lora, "small gpt2": small_gpt2, "chain": chain}
LOOPS = {"plain": plain, "split": split, "surprising": surprising, "trainer": trainer,
         "many_shapes": many_shapes, "private": private, "unplannable": unplannable,
         "persisting": lambda *arguments: plain(*arguments, persist=True)}
