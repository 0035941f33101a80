# SPDX-License-Identifier: Apache-2.0
"""A small training script that keeps state between calls of `fit`, as users' scripts do."""
import copy

from offline_site import optional

torch = optional("torch")


def rows(count, seed):
    x = torch.randn(count, 5, generator=torch.Generator().manual_seed(seed))
    return x, x[:, :1] - 2 * x[:, 3:4]


def network():
    torch.manual_seed(3)
    return torch.nn.Sequential(torch.nn.Linear(5, 7), torch.nn.Tanh(), torch.nn.Linear(7, 1))


def epoch(model, optimizer, x, y, order=None):
    model.train()
    for batch in torch.randperm(len(x), generator=order).split(8) if order else torch.arange(len(x)).split(8):
        optimizer.zero_grad()
        torch.nn.functional.mse_loss(model(x[batch]), y[batch]).backward()
        optimizer.step()


def quality(model):
    x, y = rows(50, 9)
    return -torch.nn.functional.mse_loss(model(x), y).item()


def assert_equal(actual, expected):
    torch.testing.assert_close(actual, expected, rtol=0, atol=0)


class Script:
    """Everything is created once. The schedule raises an error if it runs beyond `rounds`."""

    def __init__(self, rounds, persists=False):
        self.model, self.purposes = network(), []
        optimizer = torch.optim.Adam(self.model.parameters())
        schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.05, total_steps=rounds)
        ema = torch.optim.swa_utils.AveragedModel(self.model)
        shadow, order, calls = copy.deepcopy(self.model.state_dict()), torch.Generator().manual_seed(1), 0

        def fit(model, ask=None):
            nonlocal calls
            self.purposes.append(getattr(ask, "purpose", None))
            if persists:
                ask.persist(optimizer, schedule, ema, shadow, order)
            calls += 1
            epoch(model, optimizer, *rows(30, 1), order)
            schedule.step()
            ema.update_parameters(model)
            for name, tensor in model.state_dict().items():
                shadow[name] = (shadow[name] + tensor) / 2

        self.fit, self.calls = fit, lambda: calls
        self.state = lambda: [self.model.state_dict(), optimizer.state_dict()["state"], ema.state_dict(),
                              optimizer.param_groups[0]["lr"], schedule.last_epoch, shadow, order.get_state()]


def plain(rounds):
    """Returns the script after its own loop, and its best score."""
    script = Script(rounds)
    return script, max(script.fit(script.model) or quality(script.model) for _ in range(rounds))
