//go:build integration

package slave

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func tarOf(t *testing.T, headers ...tar.Header) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range headers {
		require.NoError(t, w.WriteHeader(&h))
		_, err := w.Write(bytes.Repeat([]byte("x"), int(h.Size)))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return b.Bytes()
}

func TestVolumeArchive(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	network, dir := memtransport.New(), workDir(t)
	m := newMaster(t, network, "master:5050", 1)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Listener: ln,
		Resources: resource.Must("cpus:1;mem:64;disk(db):64"), Isolators: []string{"process"}})
	<-s.Ready()
	take(t, "a registration", m.register)
	at, volume := volumeAt(t, m), filepath.Join(dir, "volumes/roles/db/v-1")
	client := &http.Transport{}
	defer client.CloseIdleConnections()
	ask := func(method, query string, body io.Reader) (int, string, http.Header) {
		r, _ := http.NewRequestWithContext(t.Context(), method, "http://"+ln.Addr().String()+"/volumes/archive?role=db&id=v-1"+query, body)
		response, err := client.RoundTrip(r)
		if err != nil {
			return 0, err.Error(), nil
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return response.StatusCode, string(text), response.Trailer
	}

	owner, when := os.Getuid(), time.Unix(1700000000, 0)
	if owner == 0 {
		owner = 2130707431
	}
	status, text, _ := ask("PUT", "", bytes.NewReader(tarOf(t,
		tar.Header{Name: "d/", Typeflag: tar.TypeDir, Mode: 0o2750, Uid: owner, ModTime: when},
		tar.Header{Name: "d/file", Mode: 0o4640, Size: 2048, Uid: owner, ModTime: when},
		tar.Header{Name: "same", Typeflag: tar.TypeLink, Linkname: "d/file"},
		tar.Header{Name: "link", Typeflag: tar.TypeSymlink, Linkname: "/nowhere"},
		tar.Header{Name: "null", Typeflag: tar.TypeChar, Devmajor: 1, Devminor: 3})))
	require.Equal(t, 200, status, text)
	require.NoError(t, syscall.Mkfifo(volume+"/fifo", 0o600))
	_, saved, trailer := ask("GET", "&idle", nil)
	require.Empty(t, trailer.Get("Meros-Error")+trailer.Get("Meros-Warning"))
	require.NoError(t, os.WriteFile(volume+"/later", nil, 0o600))
	status, text, _ = ask("PUT", "", bytes.NewBufferString(saved))
	require.Equal(t, 200, status, text)
	whole := func() {
		t.Helper()
		require.Equal(t, []string{volume + "/d", volume + "/link", volume + "/same"}, globbed(volume+"/*"))
		for name, mode := range map[string]fs.FileMode{"/d": fs.ModeDir | fs.ModeSetgid | 0o750, "/d/file": 0o640} {
			st, err := os.Stat(volume + name)
			require.NoError(t, err)
			require.Equal(t, mode, st.Mode())
			require.EqualValues(t, owner, st.Sys().(*syscall.Stat_t).Uid)
			require.True(t, when.Equal(st.ModTime()))
			require.EqualValues(t, 2, st.Sys().(*syscall.Stat_t).Nlink)
		}
	}
	whole()

	one, outside := tarOf(t, tar.Header{Name: "a", Size: 2048}), t.TempDir()
	for _, bad := range []struct {
		want    string
		archive []byte
	}{
		{"cut off", nil}, {"cut off", one[:len(one)-1024]}, {"cut off", one[:1000]},
		{"no entries", make([]byte, 10240)}, {"data follow the end marker", slices.Concat(one, one)},
		{`with ".."`, tarOf(t, tar.Header{Name: "../a"})},
		{"not a directory", tarOf(t, tar.Header{Name: "l", Typeflag: tar.TypeSymlink, Linkname: outside}, tar.Header{Name: "l/a"})},
		{"more than the volume's 64 MiB", tarOf(t, tar.Header{Name: "a", Size: 64<<20 + 1})},
	} {
		status, text, _ = ask("PUT", "", bytes.NewReader(bad.archive))
		require.Equal(t, 422, status, text)
		require.Contains(t, text, bad.want)
		whole()
	}
	require.Empty(t, globbed(outside+"/*"))

	// A task that comes and goes during a restore may have committed data.
	body, send := io.Pipe()
	answered := make(chan string, 1)
	testenv.Eventually(t, "the refused restores have ended", func() bool { return len(globbed(dir+"/volumes/incoming/*")) == 0 })
	go func() {
		_, text, _ := ask("PUT", "", body)
		answered <- text
	}()
	_, _ = send.Write(one)
	testenv.Eventually(t, "the restore has begun", func() bool { return len(globbed(dir+"/volumes/incoming/*")) > 0 })
	m.send(onVolume("t-0", "true", at("data", false)))
	m.state("t-0", offer.Running)
	m.state("t-0", offer.Finished)
	require.NoError(t, send.Close())
	require.Contains(t, <-answered, "a task has started on it meanwhile")
	whole()

	// The name of an owner counts, unless the caller asks for numbers. Padding is allowed.
	named := append(tarOf(t, tar.Header{Name: "a", Mode: 0o600, Uname: "root", Uid: owner}), make([]byte, 8192)...)
	for query, uid := range map[string]int{"": os.Getuid(), "&numeric-owner": owner,
		fmt.Sprint("&numeric-owner=uids:7,", owner): owner, "&numeric-owner=uids:7": os.Getuid()} {
		status, text, _ = ask("PUT", query, bytes.NewReader(named))
		require.Equal(t, 200, status, text)
		st, err := os.Stat(volume + "/a")
		require.NoError(t, err)
		require.EqualValues(t, uid, st.Sys().(*syscall.Stat_t).Uid, query)
	}

	// A save that a restore overtakes may lack files. This one is larger than a connection's buffers.
	require.NoError(t, os.WriteFile(volume+"/a", make([]byte, 63<<20), 0o600))
	r, _ := http.NewRequestWithContext(t.Context(), "GET", "http://"+ln.Addr().String()+"/volumes/archive?role=db&id=v-1", nil)
	saving, err := client.RoundTrip(r)
	require.NoError(t, err)
	defer saving.Body.Close()
	status, text, _ = ask("PUT", "", bytes.NewReader(one))
	require.Equal(t, 200, status, text)
	_, err = io.Copy(io.Discard, saving.Body)
	require.NoError(t, err)
	require.Contains(t, saving.Trailer.Get("Meros-Error"), "restored meanwhile")

	m.send(onVolume("t-1", "exec sleep 1000", at("data", false)))
	m.state("t-1", offer.Running)
	for _, method := range []string{"PUT", "GET"} {
		_, text, _ = ask(method, "&idle", nil)
		require.Contains(t, text, "task t-1 uses the volume")
	}
	_, _, trailer = ask("GET", "", nil)
	require.Contains(t, trailer.Get("Meros-Warning"), "in use")
	s.Leave()
	s.stop()
}
