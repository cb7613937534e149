package cmdutil

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestOutputEscapesUsersText(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	require.NoError(t, PrintJSON(&out, "é\u009b\U000e0001"))
	require.Equal(t, `"é\u009b\udb40\udc01"`+"\n", out.String())
	require.Equal(t, `task \x1b[2J forged`, OneLine(errors.New("task \x1b[2J\nforged")))
}

func TestLogLinesOmitEmptyFields(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{ReplaceAttr: omitEmpty})).
		Info("event", "slave", offer.SlaveID("s-1"), "task", offer.TaskID(""), "text", "", "err", nil, "count", 0, "ok", false)
	require.Regexp(t, `msg=event slave=s-1 count=0 ok=false\n$`, out.String())
}
