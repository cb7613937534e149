package controllertest

import (
	"context"

	"github.com/meros-project/meros/framework/internal/inlinecall"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

// resultOf implements frameworktest.Config.Results. Ctx has the files of inline calls.
func (c *harness) resultOf(ctx context.Context, t *offer.Task) (data []byte, succeeds bool) {
	switch {
	case t.Function != "" || warmcall.Is(t):
		return c.callFunction(ctx, t)
	case t.Files == nil || len(t.Files.Outputs) == 0 && !t.Files.Logs:
		return nil, true
	case c.cfg.Outputs != nil:
		return encode(c.t, c.cfg.Outputs(t)), true
	}
	var stored offer.StoredFiles
	if len(t.Files.Outputs) > 0 {
		stored.Outputs = files.PlaceholderTree("outputs", t.ID)
	}
	if t.Files.Logs {
		stored.Logs = files.PlaceholderTree("logs", t.ID)
	}
	return encode(c.t, stored), true
}

func (c *harness) callFunction(ctx context.Context, t *offer.Task) (data []byte, succeeds bool) {
	name := []byte(t.Function)
	attempt, input := envelope.Split(t.Data)
	if warmcall.Is(t) {
		name, input = warmcall.Split(input)
	}
	if standIn := c.cfg.Functions[string(name)]; standIn != nil {
		result, err := standIn(input)
		if err != nil {
			return envelope.Report{Kind: envelope.Error, Text: envelope.Truncate(err.Error(), envelope.MaxText)}.Encode(), false
		}
		return envelope.Result(encode(c.t, result)), true
	}
	run := inlinecall.Find(string(name))
	if run == nil { // a plain slave.Func, which needs a process
		return nil, true
	}
	st := run(ctx, t.ID, attempt, input)
	return st.Data, st.State == offer.Finished
}
