package work

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

const archivePath = "/volumes/archive"

// request sends a slave a request, once, and returns a successful response.
func (inv *volumeList) request(ctx context.Context, method string, s client.Slave, path string, query url.Values, body io.Reader) (*http.Response, error) {
	node, err := inv.connect(s)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, method, path+"?"+query.Encode(), body)
	if err != nil {
		return nil, err
	}
	resp, err := node.RoundTrip(req)
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	if err != nil {
		return nil, fmt.Errorf("slave %s: %w", s.Hostname, err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
	var said struct{ Error string }
	_ = json.Unmarshal(text, &said) // most refusals are plain text
	return nil, &client.Error{Address: "slave " + s.Hostname, Status: resp.StatusCode, Message: cmp.Or(said.Error, string(bytes.TrimSpace(text)), resp.Status)}
}

// checkReach fails unless the slave can copy v for this caller. No instance is stopped before it.
func (inv *volumeList) checkReach(v *volume) error {
	if err := inv.measure(inv.cmd.Context(), v.host, v.ID); err != nil {
		return err
	}
	resp, err := inv.request(inv.cmd.Context(), http.MethodHead, v.host, archivePath, url.Values{"role": {v.Role}, "id": {v.ID}}, nil)
	if err == nil {
		return resp.Body.Close()
	}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusForbidden {
		return fmt.Errorf("%v: copying it needs role.reserve on the role %s, or that role and app.write on its app", v, v.Role)
	} else if ok && e.Status == http.StatusNotFound {
		return nil // a restore creates a missing directory, and a save reports it
	}
	return err
}

// A savedVolume is a volume's archive. It ends with an error unless the slave has sent all of it.
type savedVolume struct{ *http.Response }

func (s savedVolume) Read(b []byte) (int, error) {
	n, err := s.Body.Read(b)
	if errors.Is(err, io.EOF) {
		if why := s.Trailer.Get("Meros-Error"); why != "" {
			plain, _ := strconv.Unquote(why)
			return n, fmt.Errorf("read the volume: %s", cmp.Or(plain, why))
		}
	} else if err != nil {
		err = fmt.Errorf("read the volume: %w", err)
	}
	return n, err
}

func (inv *volumeList) upload(ctx context.Context, to client.Slave, role, id string, archive io.Reader) error {
	// The transport waits for a read of the body, which for standard input may never return.
	body, send := io.Pipe()
	defer context.AfterFunc(ctx, func() { _ = send.CloseWithError(context.Cause(ctx)) })()
	defer body.Close()
	var sent atomic.Bool
	go func() {
		_, err := io.Copy(send, archive)
		sent.Store(err == nil)
		_ = send.CloseWithError(err)
	}()
	query := url.Values{"role": {role}, "id": {id}}
	if numeric, _ := inv.cmd.Flags().GetBool("numeric-owner"); numeric {
		query.Set("numeric-owner", "true")
	}
	resp, err := inv.request(ctx, http.MethodPut, to, archivePath, query, body)
	if err == nil {
		inv.printWarning(resp.Header)
		inv.printReplaced(resp.Header, id)
		return resp.Body.Close()
	}
	if _, refused := errors.AsType[*client.Error](err); !refused && sent.Load() {
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "the slave's answer is missing: volume %s holds either its old data or all of the new", id)
	}
	return err
}

// printWarning prints what a slave has to say about a save or a restore that has succeeded.
func (inv *volumeList) printWarning(h http.Header) {
	if warning := h.Get("Meros-Warning"); warning != "" {
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "warning: %s", warning)
	}
}

// A progressReader counts what is read, and prints that every 2 s.
type progressReader struct {
	io.Reader
	out   io.Writer
	verb  string
	total *int64 // nil if it is unknown
	done  atomic.Int64
	shown time.Time
}

func (inv *volumeList) progress(r io.Reader, verb string, total *int64) *progressReader {
	return &progressReader{Reader: r, out: inv.cmd.ErrOrStderr(), verb: verb, total: total, shown: time.Now()}
}

func (p *progressReader) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	if done := p.done.Add(int64(n)); time.Since(p.shown) >= 2*time.Second {
		p.shown = time.Now()
		of := ""
		if p.total != nil && *p.total >= done {
			of = " of " + byteSize(*p.total)
		}
		cmdutil.PrintNotice(p.out, "%s: %s%s", p.verb, byteSize(done), of)
	}
	return n, err
}
