package task

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/proto/files"
)

// A group of Map passes on inputs and results as JSON, so it runs in any build, and only the caller and
// the members check their fields. The types in this file are stored.

type groupInput struct {
	Function string `json:"function"`
	// First is the index of the first input among those of Map.
	First  int               `json:"first"`
	Inputs []json.RawMessage `json:"inputs"`
	// LimitKeys has what the function of LimitBy has returned for each input, if there is one.
	LimitKeys []string `json:"limit_keys,omitempty"`
}

type groupResult = []json.RawMessage

// memberOptions is the value of envelope.MapOptionsHeader.
type memberOptions struct {
	Options  Options        `json:"options"`
	Start    time.Time      `json:"start,omitzero"`
	Limit    launcher.Limit `json:"limit,omitzero"`
	Workflow bool           `json:"workflow,omitempty"`
}

// mapGroup gets its caller's resources and worker from the launcher. Its Retry replaces a launcher's policy
// that would repeat it in vain, or not after a loss.
var mapGroup = define(envelope.MapGroup, runGroup).With(Options{Warm: true, Retry: &launcher.Retry{}})

func runGroup(ctx context.Context, in groupInput) (groupResult, error) {
	a := attemptOf(ctx)
	if a.given.Depth == 0 {
		return nil, Permanent(errors.New("it has no parent (allowed: only calls that Function.Map makes)"))
	}
	var o memberOptions
	if err := json.Unmarshal([]byte(a.given.Headers[envelope.MapOptionsHeader]), &o); err != nil {
		return nil, a.obstruct(Permanent(fmt.Errorf("decode the options of %s: %w", in.Function, err)))
	}

	headers := maps.Clone(headersOf(ctx))
	delete(headers, envelope.MapOptionsHeader)
	delete(headers, envelope.MapSizeHeader)
	ctx = context.WithValue(ctx, headersKey{}, headers)

	bare := Function[json.RawMessage, json.RawMessage]{def: &definition{name: in.Function, workflow: o.Workflow}}
	f := bare.With(o.Options).At(o.Start)
	members := make([]*Child[json.RawMessage], len(in.Inputs))
	for i, input := range in.Inputs {
		f.limit = o.Limit
		if o.Limit.Key != "" && i < len(in.LimitKeys) {
			f.limit.Key += "/" + in.LimitKeys[i]
		}
		members[i] = f.Start(ctx, strconv.Itoa(in.First+i), input)
		if err := members[i].err; err != nil {
			return nil, err
		}
	}
	for _, member := range members { // all of them, before any failure is returned
		if !member.parent.awaitChild(member.outcome) {
			return nil, ErrSuspended
		}
	}

	results, err := WaitAll(members...)
	if e, failed := err.(*Error); failed {
		return nil, memberFailure{e}
	}
	return results, err
}

// A memberFailure is the error of a group, which reports its member's in full.
type memberFailure struct{ member *Error }

func (m memberFailure) Error() string { return m.member.Error() }
func (m memberFailure) Unwrap() error { return m.member }

func (m memberFailure) describe(r *envelope.Report) {
	e := m.member
	r.Stack = e.Stack
	r.Member = &envelope.Member{ID: e.ID, Kind: e.kind, Text: e.Text, State: int(e.State), Reason: int(e.Reason)}
}

// A groupStart is what Start needs for a group, and for no other child.
type groupStart struct {
	options string
	size    int
	// inlineBytes is the size above which a new group's input goes to the file store, if there is one.
	inlineBytes int
}

// spill moves a group's input to the file store. A group that exists keeps its form, and so its digest.
func (g *groupStart) spill(ctx context.Context, a *attempt, key string, d *callData) {
	a.mu.Lock()
	known := a.ensureFamily().children[key]
	a.mu.Unlock()
	staysInline := known != nil && !known.StoredInput || known == nil && len(d.input()) <= g.inlineBytes
	if staysInline || files.IsRef(d.input()) {
		return
	}

	brief, cancel := context.WithTimeout(ctx, spillWait)
	defer cancel()
	ref, err := storeValue(brief, nil, d.input(), 0)
	if err != nil {
		g.inlineBytes = MaxChildInput // the next groups do not wait for the store
		return
	}
	d.bytes = slices.Concat(d.bytes[:d.inputAt], ref)
}

// addHeaders follows the middleware, which must not drop them.
func (g *groupStart) addHeaders(t *launcher.Task) error {
	headers := map[string]string{}
	maps.Copy(headers, t.Headers)
	headers[envelope.MapOptionsHeader] = g.options
	headers[envelope.MapSizeHeader] = strconv.Itoa(g.size)
	if err := envelope.ValidateHeaders(headers); err != nil {
		return Permanent(fmt.Errorf("its options take %d bytes of the headers of Map: %w", len(g.options), err))
	}
	t.Headers = headers
	return nil
}
