# SPDX-License-Identifier: Apache-2.0
# Draws the tables of a result with R's graphics.

plot.anabranch_result <- function(x, which = NULL, ...) {
  plots <- Filter(Negate(is.null), list(
    forest = if (inherits(x, "anabranch_regression")) plot_forest,
    curves = if (x$analysis$kind == "kaplan-meier") plot_curves,
    cross_validation = if (!is.null(x[["cross_validation"]])) plot_cross_validation,
    balance = if (!is.null(x[["balance"]])) plot_balance,
    overlap = if (!is.null(x[["overlap"]])) plot_overlap))
  if (!length(plots)) fail("this result has no plot")
  if (!(which <- which %||% names(plots)[1]) %in% names(plots)) fail("this result has the plots ", toString(names(plots)))
  plots[[which]](x, ...)
  invisible(x)
}

# Calls a plotting function with defaults, which the user's arguments replace.
draw <- function(plot, defaults, ...) {
  do.call(plot, utils::modifyList(defaults, list(...)))
}

plot_forest <- function(fit, ...) {
  ratio <- intersect(c("odds ratio", "rate ratio", "risk ratio", "ratio of means", "hazard ratio"), names(fit$table))
  rows <- tidy(fit, conf.int = TRUE, exponentiate = length(ratio) > 0)
  conditions <- fit$table[["condition"]] %||% ""
  rows$term <- paste0(rows$term, ifelse(is.na(conditions) | !nzchar(conditions), "", paste(" at", conditions)))
  rows <- rows[rev(which(rows$term != "(Intercept)")), ]
  null <- length(ratio)
  draw(graphics::dotchart, list(x = rows$estimate, labels = rows$term, pch = 15, log = strrep("x", null),
                                xlim = range(rows$conf.low, rows$conf.high, null), xlab = c(ratio, "coefficient")[1]), ...)
  graphics::segments(rows$conf.low, seq_len(nrow(rows)), rows$conf.high)
  graphics::abline(v = null, lty = 2)
}

# With competing events, each cause's incidence takes the place of the survival.
plot_curves <- function(fit, ...) {
  causes <- unique(fit[["incidence"]]$cause)
  curves <- list()
  for (group in unique(fit$table$group)) {
    own <- fit$table[fit$table$group == group, ]
    if (is.null(causes)) curves[[group]] <- own[c("time", "survival", "low", "high")]
    for (cause in causes) {
      curves[[paste0(cause, ", ", group)]] <- own[c("time", paste(c("incidence", "low", "high"), "of", cause))]
    }
  }
  colors <- grDevices::palette.colors(length(curves), recycle = TRUE)
  draw(graphics::plot, list(x = NA, xlim = c(0, max(fit$table$time)), ylim = c(0, 1), xlab = fit$analysis$time,
                            ylab = if (is.null(causes)) "survival" else "cumulative incidence"), ...)
  for (index in seq_along(curves)) {
    graphics::matlines(curves[[index]]$time, curves[[index]][-1], type = "s", lty = c(1, 3, 3), col = colors[index])
  }
  graphics::legend(if (is.null(causes)) "bottomleft" else "topleft", names(curves), col = colors, lty = 1, bty = "n")
}

plot_cross_validation <- function(fit, ...) {
  path <- fit$cross_validation
  low <- path$deviance - path$`std err`
  high <- path$deviance + path$`std err`
  draw(graphics::plot, list(x = path$lambda, y = path$deviance, log = "x", ylim = range(low, high), pch = 16,
                            xlab = "lambda", ylab = "held-out deviance per row"), ...)
  graphics::segments(path$lambda, low, y1 = high)
  graphics::abline(v = fit$strength, lty = 2)
}

plot_balance <- function(fit, ...) {
  rows <- fit$balance[!is.na(fit$balance$SMD) & !is.na(fit$balance$`weighted SMD`), ]
  rows <- rows[order(abs(rows$SMD)), ]
  draw(graphics::dotchart, list(x = abs(rows$SMD), labels = rows$variable, xlab = "absolute standardized mean difference",
                                xlim = range(0, 0.1, abs(rows$SMD), abs(rows$`weighted SMD`))), ...)
  graphics::points(abs(rows$`weighted SMD`), seq_len(nrow(rows)), pch = 16)
  graphics::abline(v = 0.1, lty = 2)
  graphics::legend("bottomright", c("without weights", "with weights"), pch = c(1, 16), bg = "white")
}

plot_overlap <- function(fit, ...) {
  bins <- fit$overlap
  arms <- factor(bins$group, unique(bins$group))
  density <- bins$rows / stats::ave(bins$rows, arms, FUN = sum) / (bins$to - bins$from)
  colors <- grDevices::palette.colors(nlevels(arms), alpha = 0.4)
  draw(graphics::plot, list(x = NA, xlim = c(0, 1), ylim = c(0, max(density)), xlab = "propensity score",
                            ylab = "density"), ...)
  graphics::rect(bins$from, 0, bins$to, density, col = colors[arms], border = NA)
  graphics::legend("topright", levels(arms), fill = colors, bty = "n")
}
