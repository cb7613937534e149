package task

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

// A launcher of release 14 would ignore the final call, and run the function again at once.
func TestFinally_WaitsForALauncherThatStoresIt(t *testing.T) {
	notify := Func("notify", func(context.Context, int) (int, error) { return 0, nil })
	f := Workflow("f", func(ctx context.Context, _ int) (int, error) { return 0, notify.Finally(ctx, "n", 0) })

	for want, given := range map[string]envelope.Attempt{
		envelope.Postponed: {Workflow: true},
		envelope.Suspended: {Workflow: true, TakesFinals: true},
	} {
		host := &inlineJob{inline: new(Inline), record: new(InlineCall), ended: make(chan offer.Status, 1)}
		a := &attempt{def: f.def, id: "a", host: host}
		a.Context, a.cancel = context.WithCancelCause(t.Context())
		a.run(given.Encode(), []byte("0"))

		r := envelope.ParseReport((<-host.ended).Data)
		require.Equal(t, want, r.Kind)
		require.Empty(t, r.Fault)
		require.Equal(t, given.TakesFinals, r.Final != nil)
	}
}
