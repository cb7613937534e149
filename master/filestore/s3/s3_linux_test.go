package s3

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	weed   = "/var/cache/meros/seaweedfs/bin/weed" // from .ci/install
	inside = "MEROS_TEST_IN_NAMESPACE"
)

// startServer starts a real S3 server on its usual ports, which are free in the test's network namespace.
func startServer(t *testing.T) filestore.Store {
	dir := t.TempDir()
	keys := filepath.Join(dir, "keys.json")
	require.NoError(t, os.WriteFile(keys, []byte(`{"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
		"credentials": [{"accessKey": "made-up", "secretKey": "also-made-up"}]}]}`), 0o600))
	server := exec.Command(weed, "server", "-dir", dir, "-ip", "127.0.0.1", "-s3", "-s3.config", keys, "-master.telemetry=false",
		"-master.volumeSizeLimitMB", "64", "-volume.max", "32")
	server.Dir, server.Env = dir, []string{"HOME=" + dir, "AWS_EC2_METADATA_DISABLED=true"}
	require.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Process.Kill(); _ = server.Wait() })
	s, err := New(Config{Bucket: "jobs", Prefix: "/some/where/", Endpoint: "http://127.0.0.1:8333", AccessKey: "made-up", SecretKey: offer.Secret("also-made-up")})
	require.NoError(t, err)
	testenv.Eventually(t, "the server takes a file", func() bool {
		_ = s.(*store).clients.fallback.MakeBucket(t.Context(), "jobs", minio.MakeBucketOptions{}) // fails once it exists
		return s.Put(t.Context(), "first", 1, strings.NewReader("1")) == nil
	})
	return s
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestRealServer(t *testing.T) {
	testenv.Integration(t)
	testenv.Root(t)
	if os.Getenv(inside) == "" {
		testenv.Programs(t, weed)
		// The namespaces have only loopback, and take the server with them when the test ends.
		cmd := exec.Command("sh", "-c", `ip link set lo up && exec "$0" -test.run '^TestRealServer$' -test.timeout 5m`, os.Args[0])
		cmd.Env = append(os.Environ(), inside+"=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	ctx, bucket := t.Context(), startServer(t)
	var record []byte
	server := fileserver.New(fileserver.Config{Store: bucket, Cluster: func() string { return "c" }, Limit: 1 << 30, Logger: slog.Default(),
		Check: func(context.Context) error { return nil }, Scan: func(context.Context, func([]byte)) (bool, error) { return false, nil },
		Load: func() []byte { return record }, Save: func(_ context.Context, b []byte) error { record = b; return nil }})
	var redirects atomic.Int64
	client := &files.Client{Patience: testenv.Timeout, Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.Body == nil {
			r.Body = http.NoBody
		}
		r.Header.Del(httpclient.ProgressHeader) // a recorder takes an interim response for the final one
		w := httptest.NewRecorder()
		if server.ServeHTTP(w, r.WithContext(asOperator(r.Context()))); w.Code == http.StatusSeeOther {
			redirects.Add(1)
		} else if w.Body.Len() > partSize && r.URL.Query().Get("offset") == "0" {
			t.Error("a large file did not come from the bucket")
		}
		return w.Result(), nil
	})}
	for _, size := range []int{0, 100, partSize + 100} {
		data := make([]byte, size)
		_, _ = rand.Read(data)
		content, _ := files.Hash(files.KindValue, bytes.NewReader(data))
		if size > 0 {
			_, err := client.Put(ctx, content, bytes.NewReader(make([]byte, size)))
			require.ErrorContains(t, err, "does not match")
			_, err = bucket.Size(ctx, "c/"+files.SpaceOf("")+"/"+content.Digest)
			require.ErrorIs(t, err, fs.ErrNotExist)
		}
		ref, err := client.PutBytes(ctx, files.KindValue, data)
		require.NoError(t, err)
		got, err := client.ReadAll(ctx, ref)
		require.NoError(t, err)
		require.True(t, bytes.Equal(data, got))
		if size > 0 {
			rest, err := client.Forward(ctx, string(ref), "7")
			require.NoError(t, err)
			got, _ = io.ReadAll(rest)
			require.True(t, bytes.Equal(data[7:], got))
		}
	}
	require.EqualValues(t, 1, redirects.Load())
	refused, err := bucket.(*store).AbortAbandoned(ctx, "c/")
	require.NoError(t, err)
	require.Zero(t, refused)
	requireReusedUploadIsWhole(t, bucket.(*store))
	t.Run("Backups", func(t *testing.T) { testBackups(t, bucket) })
	unfinished, err := bucket.(*store).clients.fallback.ListMultipartUploads(ctx, "jobs", "", "", "", "", pageSize)
	require.NoError(t, err)
	require.Empty(t, unfinished.Uploads, "the upload with the wrong digest was aborted")

	local := filestore.Dir(t.TempDir())
	for _, stores := range [][2]filestore.Store{{bucket, local}, {local, bucket}} {
		moved, err := fileserver.Move(ctx, stores[0], stores[1], nil)
		require.NoError(t, err)
		require.Equal(t, 3, moved.Files)
	}
	var freed files.Usage
	require.NoError(t, client.Do(ctx, http.MethodPost, "/collect?unused_for=0s", nil, &freed))
	require.Equal(t, 3, freed.Files)
	require.NoError(t, bucket.List(ctx, "c/", func(key string, _ int64) { require.Equal(t, "c/meros-store", key) }))
}

func asOperator(ctx context.Context) context.Context {
	return (&access.Checker{Authorizer: access.Default()}).Context(ctx, access.Principal{Groups: []string{access.GroupLocal}}, "", "")
}

// requireReusedUploadIsWhole checks that the server keeps nothing of an earlier attempt's parts.
func requireReusedUploadIsWhole(t *testing.T, s *store) {
	const key, size = "reused", partSize + 1
	ctx, object := t.Context(), s.prefix+key
	id, err := s.beginUpload(ctx, object)
	require.NoError(t, err)
	require.ErrorIs(t, s.sendParts(ctx, object, id, size, strings.NewReader(strings.Repeat("a", partSize))), io.EOF)
	want := strings.Repeat("b", size)
	require.NoError(t, s.sendParts(ctx, object, id, size, strings.NewReader(want)))
	r, err := s.Get(ctx, key, 0)
	require.NoError(t, err)
	defer r.Close()
	got, err := io.ReadAll(r)
	require.NoError(t, err)
	require.True(t, string(got) == want, "the content differs")
	require.NoError(t, s.Delete(ctx, key))
}
