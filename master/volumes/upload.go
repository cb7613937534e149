package volumes

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/master/client"
)

// upload replaces a volume's content. It reads the archive on this goroutine, since a read may run
// the caller's code. interrupt ends a read that is blocked when the slave has answered.
func (h *hold) upload(ctx context.Context, to client.Slave, id string, archive io.Reader, interrupt func()) error {
	query := url.Values{"role": {h.v.Role}, "id": {id}}
	switch {
	case h.options.NumericOwner:
		query.Set("numeric-owner", "true")
	case len(h.numericUsers) > 0: // a slave that does not know this form keeps all numbers
		query.Set("numeric-owner", "uids:"+strings.Join(h.numericUsers, ","))
	}

	body, send := io.Pipe()
	var resp *http.Response
	var err error
	var request sync.WaitGroup
	request.Go(func() {
		resp, err = h.survey.Request(ctx, http.MethodPut, to, archivePath, query, body)
		_ = body.Close()
		interrupt()
	})
	defer request.Wait()
	defer send.CloseWithError(io.ErrUnexpectedEOF) // after a panic, the archive must not look whole

	_, unsent := io.Copy(send, archive)
	_ = send.CloseWithError(unsent)
	request.Wait()

	switch {
	case err == nil:
		return h.recordWrite(resp)
	case unsent == nil && mayHaveWorked(err) && !h.hasTarget: // a target is discarded anyway
		return volumeapi.Mark(withDoubt(err), volumeapi.ErrUploadInDoubt)
	}
	return err
}

// recordWrite takes a slave's answer to a request that has replaced a volume's content.
func (c *call) recordWrite(resp *http.Response) error {
	c.warn(resp.Header.Get("Meros-Warning"))
	c.result.Replaced = resp.Header.Get("Meros-Trash-Entry")
	return resp.Body.Close()
}

// relay copies an archive from one slave into a volume on another.
func (h *hold) relay(ctx context.Context, from source, to client.Slave, id string) error {
	reading, interrupt := context.WithCancel(ctx)
	defer interrupt()
	return h.download(reading, from, func(archive io.Reader) error { return h.upload(ctx, to, id, archive, interrupt) })
}
