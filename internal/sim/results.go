package sim

import "github.com/meros-project/meros/offer"

// result returns the Data of a task that has run its time, and its exit after all.
func (w *World) result(task *offer.Task, exit offer.Exit) ([]byte, offer.Exit) {
	if w.cfg.Results == nil || !exit.Success() {
		return nil, exit
	}
	data, succeeds := w.cfg.Results(task)
	if !succeeds {
		exit = offer.Exit{Code: 1}
	}
	return data, exit
}
