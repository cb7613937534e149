package task

import (
	"context"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/proto/files"
)

// acceptStored lets a child that exists have another input, if that differs only in its fields and
// either of the two is in the file store. The launcher compares other inputs, but cannot read these.
// Nor is the comparison left to a launcher of an earlier release, which cannot park the call.
func (a *attempt) acceptStored(ctx context.Context, key, function string, input []byte, digest uint32) error {
	a.mu.Lock()
	f := a.ensureFamily()
	known := f.children[key]
	_, again := f.started[key]
	differs := known != nil && !again && !f.suspended && known.Digest != digest && !slices.Contains(known.Alike, digest)
	a.mu.Unlock()
	if !differs || a.given.Level < envelope.WaitLevel {
		return nil
	}
	inFileStore := known.StoredInput || files.IsRef(input)
	launcherWouldFail := a.given.Level < envelope.ParkLevel && a.hasForeignHistory()
	if !inFileStore && !launcherWouldFail {
		return nil
	}
	first, err := a.readOutcome(known, pageKey{input: true, key: key})
	if err != nil {
		return err
	}
	if envelope.Digest(function, first.Data) != known.Digest {
		if launcherWouldFail && len(first.Data) > 0 {
			return a.park(fmt.Sprintf("step %q was stored as a call of another function than %q", key, function))
		}
		return nil
	}
	inputs := [][]byte{first.Data, input}
	for i := range inputs {
		if inputs[i], err = loadValue(ctx, nil, inputs[i]); err != nil {
			return fmt.Errorf("read its input from the file store: %w", err)
		}
	}
	if envelope.InputsAgree(inputs[0], inputs[1]) {
		a.mu.Lock()
		defer a.mu.Unlock()
		known.Alike = append(known.Alike, digest)
	} else if a.hasForeignHistory() && !known.Restart { // a retried step may get a new input
		return a.park(envelope.StepChange(key, function, function, inputs[0], inputs[1]))
	}
	return nil
}
