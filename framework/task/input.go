package task

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/jsonvalue"
)

// A callData is the Data of a call's task. Its input is encoded straight into it, which saves a copy.
type callData struct {
	bytes   []byte
	inputAt int
	// warmName is the function of a warm call. A task cannot have both a Function and an Executor, so
	// the name travels with the input.
	warmName string
}

func (d *callData) Write(p []byte) (int, error) {
	if d.bytes == nil && d.warmName != "" {
		d.bytes = warmcall.Join(d.warmName, p)
		d.inputAt = len(d.bytes) - len(p)
	} else {
		d.bytes = append(d.bytes, p...)
	}
	return len(p), nil
}

func (d *callData) input() []byte { return d.bytes[d.inputAt:] }

func (f *Function[In, Out]) encodeInput(in *In) (*callData, error) {
	d := new(callData)
	if f.options.Warm {
		d.warmName = f.def.name
	}
	err := json.NewEncoder(d).Encode(in)
	if err == nil {
		err = jsonvalue.CheckEncoded(in)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: cannot encode it as JSON: %w", ErrBadInput, err)
	}
	d.bytes = bytes.TrimSuffix(d.bytes, []byte{'\n'})
	return d, nil
}

// storeInput is encodeInput, but moves an input of more than limit bytes to the file store.
func (f *Function[In, Out]) storeInput(ctx context.Context, l *launcher.Launcher, in *In, limit int) (*callData, error) {
	d, err := f.encodeInput(in)
	if err != nil || len(d.input()) <= limit {
		return d, err
	}
	ref, err := storeValue(ctx, l, d.input(), limit)
	if err != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("%w: it %w", ErrBadInput, err)
	}
	d.bytes = slices.Concat(d.bytes[:d.inputAt], ref)
	return d, err
}
