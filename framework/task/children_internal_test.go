package task

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
)

type storeThatIsDown struct{}

func (storeThatIsDown) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("down")
}

// An attempt that ends while it waits for the file store may succeed the next time.
func TestStartChild_InterruptedUploadIsNotPermanent(t *testing.T) {
	ctx, cancel := context.WithCancel(files.NewContext(t.Context(), &files.Client{Transport: storeThatIsDown{}}))
	cancel()
	f := Func("large", func(context.Context, string) (int, error) { return 0, nil })
	_, err := f.startChild(ctx, new(attempt), "child", strings.Repeat("x", MaxChildInput), nil)
	require.ErrorIs(t, err, context.Canceled)
	_, marked := errors.AsType[*steered](err)
	require.False(t, marked)
}
