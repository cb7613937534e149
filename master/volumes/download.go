package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/master/client"
)

const (
	archivePath      = "/volumes/archive"
	progressInterval = 2 * time.Second
)

// checkReach measures v, and fails unless its slave can copy it for this caller.
func (c *call) checkReach(ctx context.Context, v *volumeapi.Volume) error {
	err := c.survey.Measure(ctx, v.Host, v)
	if err != nil && v.Host.State != volumeapi.SlaveConnected {
		return volumeapi.Mark(err, ErrSlaveAway)
	} else if err != nil {
		return err
	}

	resp, err := c.survey.Request(ctx, http.MethodHead, v.Host, archivePath, url.Values{"role": {v.Role}, "id": {v.ID}}, nil)
	switch {
	case err == nil:
		return resp.Body.Close()
	case statusOf(err) == http.StatusForbidden:
		return refuse(err, "%v: copying it needs role.reserve on the role %s, or that role and app.write on its app", v, v.Role)
	case statusOf(err) == http.StatusNotFound:
		return nil // a restore creates a missing directory, and a save reports it
	}
	return err
}

func dropsAttributes(s client.Slave) string {
	return fmt.Sprintf("slave %s drops extended attributes, because it needs an upgrade or is not on Linux", s.Hostname)
}

// A source is where an archive comes from.
type source struct {
	host  client.Slave
	route string
	query url.Values
	path  string // for Progress
	bytes *int64 // likewise
}

// volumeSource with idle fails if a task has the volume at any time during the download.
func volumeSource(v *volumeapi.Volume, idle bool) source {
	query := url.Values{"role": {v.Role}, "id": {v.ID}}
	if idle {
		query.Set("idle", "true")
	}
	return source{host: v.Host, route: archivePath, query: query, path: v.Path, bytes: v.Bytes}
}

func entrySource(e *volumeapi.Entry) source {
	return source{host: e.Host, route: "/volumes/trash/archive", query: url.Values{"entry": {e.ID}}, path: e.Path, bytes: e.Bytes}
}

// download passes an archive to consume.
func (c *call) download(ctx context.Context, from source, consume func(io.Reader) error) error {
	resp, err := c.survey.Request(ctx, http.MethodGet, from.host, from.route, from.query, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	archive := c.count(savedVolume{resp}, Progress{Phase: Copying, Path: from.path, Total: measured(from.bytes)})
	err = consume(archive)
	c.result.Bytes += archive.Bytes
	c.warn(resp.Trailer.Get("Meros-Warning"))
	return err
}

// A countingReader reports its progress.
type countingReader struct {
	Progress
	from     io.Reader
	report   func(Progress)
	reported time.Time
}

func (c *call) count(r io.Reader, start Progress) *countingReader {
	c.report(start)
	return &countingReader{Progress: start, from: r, report: c.report, reported: time.Now()}
}

func (r *countingReader) Read(b []byte) (int, error) {
	n, err := r.from.Read(b)
	r.Bytes += int64(n)
	if time.Since(r.reported) >= progressInterval {
		r.report(r.Progress)
		r.reported = time.Now()
	}
	return n, err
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
