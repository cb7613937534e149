package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/restorewait"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// MaxStored is the size limit of an input or a result, in bytes of JSON, in a cluster with a file store.
const MaxStored = 64 << 20

// The limit is a literal for go doc. This compiles only while it equals its source.
const _ = uint(MaxStored-files.MaxValue) + uint(files.MaxValue-MaxStored)

// A File is immutable content in the cluster's file store. It can be part of an input or a result, and
// is kept for as long as a call's record has it. Equal content makes an equal File.
//
// Inside a function, pass its context to WriteFile and Open. Elsewhere, pass one from
// launcher.Launcher.WithFiles or Inline.WithFiles. Both wait while the store is unavailable.
type File struct {
	// Ref is the file's reference, which also serves as an offer.Input. Whoever has it can read the file.
	Ref offer.FileRef `json:"ref"`
}

// WriteFile stores what write writes, up to 100 GiB. It collects that in a temporary file, which for a
// function is in its sandbox.
func WriteFile(ctx context.Context, write func(io.Writer) error) (File, error) {
	c, dir := fileClient(ctx), ""
	if c == nil {
		return File{}, errNoFiles
	}
	if files.FromContext(ctx) == nil {
		dir = "."
	}
	spool, err := os.CreateTemp(dir, ".meros-file-")
	if err != nil {
		return File{}, fmt.Errorf("task: write a file: %w", err)
	}
	defer os.Remove(spool.Name())
	defer spool.Close()
	if err := write(spool); err != nil {
		return File{}, err
	}
	var f File
	content, err := files.Hash(files.KindFile, io.NewSectionReader(spool, 0, files.MaxFile+1))
	if err = errors.Join(err, content.Validate()); err == nil {
		f.Ref, err = c.Put(ctx, content, spool)
	}
	if err != nil {
		return File{}, fmt.Errorf("task: write a file: %w", err)
	}
	if a := attemptOf(ctx); a != nil {
		go keep(a, c, f.Ref)
	}
	return f, nil
}

// keep renews a file until its attempt ends, since no record pins it before.
func keep(ctx context.Context, c *files.Client, ref offer.FileRef) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(files.RenewEvery):
			_ = c.Renew(ctx, []offer.FileRef{ref}) // its reader learns if it is gone
		}
	}
}

// Open returns the content. Reading fails before the end if it does not match its digest.
func (f File) Open(ctx context.Context) (io.ReadCloser, error) {
	c := fileClient(ctx)
	if c == nil {
		return nil, errNoFiles
	}
	r, err := c.Open(ctx, f.Ref)
	if err != nil {
		return nil, fmt.Errorf("task: open a file: %w", err)
	}
	return r, nil
}

// Size returns the length in bytes.
func (f File) Size() int64 { return files.Entry{Ref: f.Ref}.Size() }

var errNoFiles = errors.New("task: the context has no file store (allowed: that of a function on a slave of this release, or one from WithFiles)")

// fileClient returns nil if ctx has no access to a file store.
func fileClient(ctx context.Context) *files.Client {
	if c := files.FromContext(ctx); c != nil || attemptOf(ctx) == nil {
		return c
	}
	socket := os.Getenv(files.SocketVariable)
	if socket == "" {
		return nil
	}
	route := files.NewRoute(func(context.Context) (string, error) { return "slave", nil },
		func(ctx context.Context, _ string) (net.Conn, error) { return dialSlave(ctx, socket) })
	route.DisableKeepAlives = true
	return &files.Client{Transport: route, Header: http.Header{"Authorization": {os.Getenv(files.TokenVariable)}}}
}

// dialSlave opens a connection for HTTP to the socket that a slave gives its functions.
func dialSlave(ctx context.Context, socket string) (net.Conn, error) {
	return transport.Dialer{Network: unixNetwork{}}.Dial(ctx, socket, transport.HTTP)
}

// unixNetwork only dials.
type unixNetwork struct{ transport.Network }

func (unixNetwork) Dial(ctx context.Context, path string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", path)
}

// storeValue returns JSON that is longer than limit as a reference. That is no JSON, so a build which
// knows no references fails instead of seeing an empty value.
func storeValue(ctx context.Context, l *launcher.Launcher, data []byte, limit int) ([]byte, error) {
	if len(data) <= limit {
		return data, nil
	}
	if len(data) > MaxStored {
		return nil, fmt.Errorf("has %d bytes of JSON (allowed: at most %d); use a task.File", len(data), MaxStored)
	}
	if l != nil {
		var stop context.CancelFunc
		ctx, stop = restorewait.Limit(l.WithFiles(ctx), func() bool { return l.Session() != nil })
		defer stop()
	}
	ref, err := offer.FileRef(""), errNoFiles
	if c := fileClient(ctx); c != nil {
		ref, err = c.PutBytes(ctx, files.KindValue, data)
	}
	if err != nil {
		return nil, fmt.Errorf("has %d bytes of JSON (allowed: at most %d, unless the file store takes it): %w", len(data), limit, err)
	}
	return []byte(ref), nil
}

// loadValue undoes storeValue.
func loadValue(ctx context.Context, l *launcher.Launcher, data []byte) ([]byte, error) {
	if !files.IsRef(data) {
		return data, nil
	}
	if l != nil {
		ctx = l.WithFiles(ctx)
	}
	c := fileClient(ctx)
	if c == nil {
		return nil, errNoFiles
	}
	return c.ReadAll(ctx, offer.FileRef(data))
}

// storedTask is Task for an input of any allowed size.
func (f *Function[In, Out]) storedTask(ctx context.Context, l *launcher.Launcher, id string, in In) (launcher.Task, error) {
	data, err := f.storeInput(ctx, l, &in, MaxInput, checkNewInput)
	if err != nil {
		return launcher.Task{}, f.wrap(id, err)
	}
	return f.task(id, data.bytes, in)
}

// spillWait is how long a result that could also stay inline waits for the file store.
const spillWait = 30 * time.Second

// storeResult returns the Data of a success.
func storeResult(ctx context.Context, result []byte) ([]byte, error) {
	if a := attemptOf(ctx); a != nil && a.given.InlineResult > 0 && len(result) <= MaxResult {
		// Its parent has many children. Without a file store the result stays inline.
		brief, cancel := context.WithTimeout(ctx, spillWait)
		defer cancel()
		if data, err := storeValue(brief, nil, result, a.given.InlineResult); err == nil {
			result = data
		}
	}
	data, err := storeValue(ctx, nil, result, MaxResult)
	if err != nil {
		return nil, errorf(envelope.TooLarge, "the result %v", err)
	}
	return envelope.Result(data), nil
}

// loadResult replaces a result that is in the file store by its JSON.
func loadResult(ctx context.Context, l *launcher.Launcher, r *launcher.Result) (err error) {
	if r.Data, err = loadValue(ctx, l, r.Data); err != nil {
		return fmt.Errorf("read the result from the file store: %w", err)
	}
	return nil
}
