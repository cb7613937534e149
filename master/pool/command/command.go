// Package command is a provider that runs the operator's program; docs/pools.md has the protocol.
// [Serve] makes such a program of a provider that is written in Go.
package command

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/procgroup"
	"github.com/meros-project/meros/internal/base/textfile"
	"github.com/meros-project/meros/master/pool"
)

// DefaultTimeout is the default of Provider.Timeout.
const DefaultTimeout = time.Minute

const maxOutput, maxMessage = 8 << 20, 1 << 10

// A Provider runs a program for each call, with "check", "list", "create" or "delete" as its last
// argument. The program gets the master's user and environment.
type Provider struct {
	// Command is the program and its first arguments. Required.
	Command []string
	// Timeout is when a call's process group is killed. Defaults to DefaultTimeout.
	Timeout time.Duration
}

// input is a program's standard input.
type input struct {
	pool.Scope
	Key        string      `json:"key,omitempty"`
	ID         string      `json:"id,omitempty"`
	Type       pool.Type   `json:"type,omitzero"`
	Types      []pool.Type `json:"types,omitempty"`
	Attributes string      `json:"attributes,omitempty"`
	Masters    []string    `json:"masters,omitempty"`
	JoinToken  string      `json:"join_token,omitempty"`
	SlaveFlags []string    `json:"slave_flags,omitempty"`
}

// output is a program's standard output.
type output struct {
	Machine  *pool.Machine  `json:"machine,omitempty"`
	Machines []pool.Machine `json:"machines,omitzero"`
	Error    string         `json:"error,omitempty"`
	Code     string         `json:"code,omitempty"`
}

func codes() map[string]error {
	return map[string]error{"no_capacity": pool.ErrNoCapacity, "rejected": pool.ErrRejected}
}

// Check implements pool.Checker.
func (p Provider) Check(ctx context.Context, of pool.Pool) error {
	_, err := p.call(ctx, "check", input{Scope: pool.Scope{Pool: of.Name, Settings: of.Settings}, Types: of.Types})
	return err
}

// List implements pool.Provider.
func (p Provider) List(ctx context.Context, scope pool.Scope) ([]pool.Machine, error) {
	out, err := p.call(ctx, "list", input{Scope: scope})
	if err == nil && (out.Machines == nil || slices.ContainsFunc(out.Machines, func(m pool.Machine) bool { return m.Key == "" })) {
		return nil, fmt.Errorf(`%s list: its output must be {"machines": [...]}, each with a key`, p.Command[0])
	}
	return out.Machines, err
}

// Create implements pool.Provider.
func (p Provider) Create(ctx context.Context, r pool.Request) (pool.Machine, error) {
	out, err := p.call(ctx, "create", input{Scope: r.Scope, Key: r.Key, Type: r.Type, Attributes: r.Attributes, Masters: r.Masters,
		JoinToken: r.JoinToken, SlaveFlags: r.SlaveFlags(false)})
	if err != nil {
		return pool.Machine{}, err
	}
	if out.Machine == nil || out.Machine.Key != r.Key {
		return pool.Machine{}, fmt.Errorf(`%s create: its output must be {"machine": {"key": %q, "id": ...}}`, p.Command[0], r.Key)
	}
	return *out.Machine, nil
}

// Delete implements pool.Provider.
func (p Provider) Delete(ctx context.Context, scope pool.Scope, m pool.Machine) error {
	_, err := p.call(ctx, "delete", input{Scope: scope, Key: m.Key, ID: m.ID})
	return err
}

func (p Provider) call(ctx context.Context, verb string, in input) (output, error) {
	if len(p.Command) == 0 {
		return output{}, errors.New("command: Command is empty (allowed: a program and its arguments)")
	}
	timeout := cmp.Or(p.Timeout, DefaultTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("killed after %v", timeout))
	defer cancel()
	text, err := json.Marshal(in)
	if err != nil {
		return output{}, err
	}
	stdout, stderr := &lastBytes{limit: maxOutput}, &lastBytes{limit: 64 * maxMessage}
	cmd := exec.CommandContext(ctx, p.Command[0], slices.Concat(p.Command[1:], []string{verb})...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(append(text, '\n')), stdout, stderr
	procgroup.Detach(cmd)
	cmd.Cancel = func() error { return procgroup.Kill(cmd.Process) }
	cmd.WaitDelay = time.Second // a process that it has started may hold the pipes
	if err = cmd.Run(); errors.Is(err, exec.ErrWaitDelay) {
		err = nil
	}
	out, malformed := parse(stdout.data)
	failure := func(text string) string {
		if in.JoinToken != "" { // set -x would print it
			text = strings.ReplaceAll(text, in.JoinToken, "(token)")
		}
		return strings.ToValidUTF8(strings.TrimSpace(text[max(len(text)-maxMessage, 0):]), "")
	}
	switch code := codes()[strings.ToLower(out.Code)]; {
	case err != nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	case stdout.cut:
		err = fmt.Errorf("its output is too long (allowed: %d MiB)", maxOutput>>20)
	case code != nil:
		err = fmt.Errorf("%w: %s", code, strings.TrimPrefix(failure(out.Error), code.Error()+": "))
	case out.Error != "" || out.Code != "":
		err = errors.New(failure(cmp.Or(out.Error, out.Code)))
	case err != nil:
		err = fmt.Errorf("%w: %s", err, failure(string(stderr.data)))
	case malformed != nil:
		err = fmt.Errorf("its output is not a JSON object of the protocol: %w", malformed)
	default:
		return out, nil
	}
	return output{}, fmt.Errorf("%s %s: %w", p.Command[0], verb, err)
}

func parse(text []byte) (out output, err error) {
	if text = bytes.TrimSpace(textfile.Decode(text)); len(text) == 0 {
		return out, nil
	}
	if err := json.Unmarshal(text, &out); err != nil {
		return output{}, err
	}
	return out, nil
}

// lastBytes keeps at least the last half of its limit of what is written to it.
type lastBytes struct {
	data  []byte
	limit int
	cut   bool
}

func (b *lastBytes) Write(p []byte) (int, error) {
	if b.data = append(b.data, p...); len(b.data) > b.limit {
		b.data, b.cut = slices.Clone(b.data[len(b.data)-b.limit/2:]), true
	}
	return len(p), nil
}

// Serve answers one call with a provider. Verb is the program's last argument. An error is also
// written to stdout, and the program should then exit with status 1.
func Serve(ctx context.Context, p pool.Provider, verb string, stdin io.Reader, stdout io.Writer) error {
	out, err := serve(ctx, p, verb, stdin)
	if err != nil {
		out = output{Error: err.Error()}
		for name, code := range codes() {
			if errors.Is(err, code) {
				out.Code = name
			}
		}
	}
	return errors.Join(err, json.NewEncoder(stdout).Encode(out))
}

func serve(ctx context.Context, p pool.Provider, verb string, stdin io.Reader) (out output, err error) {
	if !slices.Contains([]string{"check", "list", "create", "delete"}, verb) {
		return out, fmt.Errorf("the call is %.40q (allowed: check, list, create or delete)", verb)
	}
	var in input
	if err := json.NewDecoder(io.LimitReader(stdin, maxOutput)).Decode(&in); err != nil {
		return out, fmt.Errorf("read the standard input: %w", err)
	}
	switch verb {
	case "check":
		if c, ok := p.(pool.Checker); ok {
			err = c.Check(ctx, pool.Pool{Name: in.Pool, Settings: in.Settings, Types: in.Types})
		}
	case "list":
		out.Machines, err = p.List(ctx, in.Scope)
		out.Machines = append([]pool.Machine{}, out.Machines...)
	case "create":
		out.Machine = new(pool.Machine)
		*out.Machine, err = p.Create(ctx, pool.Request{Scope: in.Scope, Key: in.Key, Type: in.Type, Attributes: in.Attributes, Masters: in.Masters, JoinToken: in.JoinToken})
	case "delete":
		err = p.Delete(ctx, in.Scope, pool.Machine{Key: in.Key, ID: in.ID})
	}
	return out, err
}
