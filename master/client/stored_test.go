package client_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// The fixture is a stored log with a gap in each stream, as the first release with such marks wrote it.
// It has the reference, and each stored file under its digest.
func TestLog_OpensFixtureWithGaps(t *testing.T) {
	t.Parallel()
	const fixture = "../../internal/proto/files/testdata/log-with-gaps"
	stored, err := os.ReadFile(filepath.Join(fixture, "ref"))
	require.NoError(t, err)
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ref, err := files.Parse(offer.FileRef(strings.TrimPrefix(r.URL.Path, files.Path+"/"))); err == nil {
			http.ServeFile(w, r, filepath.Join(fixture, ref.Digest))
		} // the other request asks who leads
	}))
	defer master.Close()
	c, err := client.New(client.Config{Masters: []string{master.Listener.Addr().String()}})
	require.NoError(t, err)
	defer c.Close()

	for want, opts := range map[string]client.OutputOptions{"1\n2\n3\n": {}, "3\n": {Tail: 1}, "oops\n": {Stderr: true}} {
		var out strings.Builder
		var warnings []error
		opts.Warn = func(err error) { warnings = append(warnings, err) }
		require.NoError(t, c.Log(t.Context(), offer.LogRef{Stored: offer.FileRef(stored)}, &out, opts))

		require.Equal(t, want, out.String())
		require.Len(t, warnings, 1, want)
		require.ErrorIs(t, warnings[0], client.ErrOutputLost)
		require.EqualError(t, warnings[0], jobvars.GapNotice)

		out.Reset()
		opts.Warn = nil
		err := c.Log(t.Context(), offer.LogRef{Stored: offer.FileRef(stored)}, &out, opts)
		require.Equal(t, want, out.String())
		if opts.Tail == 0 {
			require.ErrorIs(t, err, client.ErrOutputLost)
		} else {
			require.NoError(t, err)
		}
	}
}

func TestOpenFile_DownloadsATreeOnceForAllItsFiles(t *testing.T) {
	t.Parallel()
	const fixture = "../../internal/proto/files/testdata/log-with-gaps"
	stored, err := os.ReadFile(filepath.Join(fixture, "ref"))
	require.NoError(t, err)
	var trees atomic.Int32
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ref, err := files.Parse(offer.FileRef(strings.TrimPrefix(r.URL.Path, files.Path+"/")))
		if err != nil {
			return // it asks who leads
		}
		if ref.Kind == files.KindTree {
			trees.Add(1)
		}
		http.ServeFile(w, r, filepath.Join(fixture, ref.Digest))
	}))
	defer master.Close()
	c, err := client.New(client.Config{Masters: []string{master.Listener.Addr().String()}})
	require.NoError(t, err)
	defer c.Close()

	for name, want := range map[string]string{"stdout": "3\n", "stderr": "oops\n"} {
		file, err := c.OpenFile(t.Context(), offer.FileRef(stored), name)
		require.NoError(t, err)
		got, err := io.ReadAll(file)
		require.NoError(t, errors.Join(err, file.Close()))
		require.Contains(t, string(got), want)
	}
	require.EqualValues(t, 1, trees.Load())
}
