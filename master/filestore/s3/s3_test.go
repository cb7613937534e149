package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// A checkpoint runs when an io.MultiReader gets to it.
type checkpoint func() error

func (c checkpoint) Read([]byte) (int, error) { return 0, c() }

func TestPut_HoldsOnePartWithEveryEndpoint(t *testing.T) {
	for _, endpoint := range []string{"", "http://storage.googleapis.com", "http://s3.amazonaws.com"} {
		var m mock
		content := io.MultiReader(strings.NewReader("abcd"), checkpoint(func() error {
			require.Equal(t, []string{"1:abcd"}, m.written(), endpoint)
			return io.EOF
		}), strings.NewReader("efghi"))
		require.NoError(t, m.open(t, Config{Endpoint: endpoint}).Put(t.Context(), "k", 9, content))
		require.Equal(t, []string{"1:abcd", "2:efgh", "3:i", "complete"}, m.written())
	}
}

func TestPut_RepeatsOnlyTheThrottledPart(t *testing.T) {
	t.Parallel()
	attempts := 0
	m := mock{intercept: func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Get("partNumber") != "2" {
			return false
		}
		attempts++
		return attempts <= 3 && refuse(w, http.StatusServiceUnavailable, "SlowDown")
	}}
	require.NoError(t, m.open(t, Config{}).Put(t.Context(), "k", 8, strings.NewReader("abcdefgh")))
	require.Equal(t, []string{"1:abcd", "2:efgh", "complete"}, m.written())
}

func TestPut_AbortsWhenInterrupted(t *testing.T) {
	var m mock
	s := m.open(t, Config{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	content := io.MultiReader(strings.NewReader("abcde"), checkpoint(func() error {
		cancel()
		return ctx.Err()
	}))
	require.ErrorIs(t, s.Put(ctx, "k", 9, content), context.Canceled)
	require.ErrorIs(t, s.Put(t.Context(), "small", 3, strings.NewReader("ab")), io.ErrUnexpectedEOF)
	failsAtEnd := iotest.DataErrReader(io.MultiReader(strings.NewReader("abc"), iotest.ErrReader(assert.AnError)))
	require.ErrorIs(t, s.Put(t.Context(), "small", 3, failsAtEnd), assert.AnError)
	require.Equal(t, []string{"1:abcd", "abort new"}, m.written())
}

func TestAbortAbandoned_SparesLiveUploads(t *testing.T) {
	now := time.Now().Format(time.RFC3339)
	old := time.Now().Add(-2 * abandonedAfter).Format(time.RFC3339)
	upload := func(id, at string) string {
		return "<Upload><Key>p/c/k</Key><UploadId>" + id + "</UploadId><Initiated>" + at + "</Initiated></Upload>"
	}
	m := mock{intercept: func(w http.ResponseWriter, r *http.Request) bool {
		switch query := r.URL.Query(); {
		case r.Method != http.MethodGet:
			return false
		case query.Has("key-marker"):
			fmt.Fprint(w, "<R>", upload("gone", old), upload("denied", old), upload("dead-2", old), "</R>")
		case query.Has("uploads"):
			assert.Equal(t, "p/c/", query.Get("prefix"))
			fmt.Fprint(w, "<R><IsTruncated>true</IsTruncated><NextKeyMarker>k</NextKeyMarker>",
				upload("dead-1", old), upload("young", now), upload("long", old), upload("new", old), "</R>")
		case query.Get("uploadId") == "gone":
			refuse(w, http.StatusNotFound, "NoSuchUpload")
		case query.Get("uploadId") == "denied":
			refuse(w, http.StatusForbidden, "AccessDenied")
		case query.Get("uploadId") != "long":
			fmt.Fprint(w, "<R><Part><LastModified>", old, "</LastModified></Part></R>")
		case query.Get("part-number-marker") == "1000":
			fmt.Fprint(w, "<R><Part><LastModified>", now, "</LastModified></Part></R>")
		default:
			fmt.Fprint(w, "<R><IsTruncated>true</IsTruncated><NextPartNumberMarker>1000</NextPartNumberMarker></R>")
		}
		return true
	}}
	s := m.open(t, Config{Prefix: "p", Region: "any"})
	content := io.MultiReader(checkpoint(func() error {
		refused, err := s.AbortAbandoned(t.Context(), "c/")
		require.ErrorContains(t, err, "AccessDenied")
		require.Zero(t, refused, "an upload whose parts cannot be listed may be live")
		return io.EOF
	}), strings.NewReader("abcde"))
	require.NoError(t, s.Put(t.Context(), "c/k", 5, content))
	require.Equal(t, []string{"abort dead-1", "abort dead-2", "1:abcd", "2:e", "complete"}, m.written())
}

func TestNew_Region(t *testing.T) {
	for _, c := range []struct {
		endpoint, region     string
		noDiscovery          bool
		wantHost, wantRegion string
	}{
		{"s3.amazonaws.com", "", false, "jobs.s3.eu-north-1.amazonaws.com", "eu-north-1"},
		{"s3.amazonaws.com", "us-west-2", true, "jobs.s3.us-west-2.amazonaws.com", "us-west-2"},
		{"s3.eu-west-1.amazonaws.com", "", true, "jobs.s3.eu-west-1.amazonaws.com", "eu-west-1"},
		{"s3.dualstack.eu-west-1.amazonaws.com", "", true, "jobs.s3.dualstack.eu-west-1.amazonaws.com", "eu-west-1"},
		{"s3.ap-southeast-99.amazonaws.com", "", true, "jobs.s3.ap-southeast-99.amazonaws.com", "ap-southeast-99"},
		{"localhost", "", false, "localhost", "eu-north-1"},
		{"localhost", "", true, "localhost", "us-east-1"},
	} {
		m := mock{intercept: func(w http.ResponseWriter, r *http.Request) bool {
			return c.noDiscovery && r.URL.Query().Has("location") && refuse(w, http.StatusNotImplemented, "NotImplemented")
		}}
		s := m.open(t, Config{Endpoint: "http://" + c.endpoint, Region: c.region})
		require.NoError(t, s.Put(t.Context(), "k", 1, strings.NewReader("1")), c)
		r, _ := m.lastRequest()
		require.Equal(t, c.wantHost, r.Host)
		require.Contains(t, r.Header.Get("Authorization"), "/"+c.wantRegion+"/s3/")
	}
}

func TestNew_ProxyAndSessionToken(t *testing.T) {
	var m mock
	s := m.open(t, Config{Proxy: "http://me:pw@localhost:3128", SessionToken: offer.Secret("session")})
	require.NoError(t, s.Put(t.Context(), "k", 1, strings.NewReader("1")))
	r, dialed := m.lastRequest()
	require.Equal(t, "localhost:3128", dialed)
	require.NotEmpty(t, r.Header.Get("Proxy-Authorization"))
	require.Equal(t, "session", r.Header.Get("X-Amz-Security-Token"))
	address, err := s.URL(t.Context(), "k")
	require.NoError(t, err)
	require.Contains(t, address, "X-Amz-Security-Token=session")
}

func TestNew_RefusesBadConfig(t *testing.T) {
	for want, cfg := range map[string]Config{
		"a bucket is required":      {},
		"the endpoint is malformed": {Bucket: "jobs", Endpoint: "http://me:hunter2@localhost"},
		"the proxy is malformed":    {Bucket: "jobs", Proxy: "me:hunter2@localhost"},
		"a secret key are required": {Bucket: "jobs", AccessKey: "a"},
		"both Credentials and":      {Bucket: "jobs", AccessKey: "a", Credentials: CommandCredentials("false")},
	} {
		_, err := New(cfg)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestPut_SurvivesALostCompletion(t *testing.T) {
	m := mock{intercept: func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodHead {
			http.ServeContent(w, r, "", time.Now(), strings.NewReader("abcde"))
		}
		completes := r.Method == http.MethodPost && r.URL.Query().Has("uploadId")
		return completes && refuse(w, http.StatusNotFound, "NoSuchUpload")
	}}
	s := m.open(t, Config{})
	require.NoError(t, s.Put(t.Context(), "k", 5, strings.NewReader("abcde")))
	require.ErrorContains(t, s.Put(t.Context(), "k", 6, strings.NewReader("abcdef")), "NoSuchUpload")
}

// Google's storage answers 404 where Amazon's answers 204.
func TestDelete_MissingKey(t *testing.T) {
	for code, succeeds := range map[string]bool{"NoSuchKey": true, "NoSuchBucket": false} {
		m := mock{intercept: func(w http.ResponseWriter, r *http.Request) bool {
			return r.Method == http.MethodDelete && refuse(w, http.StatusNotFound, code)
		}}
		err := m.open(t, Config{}).Delete(t.Context(), "k")
		assert.Equal(t, succeeds, err == nil, "%s: %v", code, err)
	}
}

func TestSize_ForbiddenIsMissingOnlyIfAListingSaysSo(t *testing.T) {
	for listing, missing := range map[string]bool{
		"<ListBucketResult/>": true,
		"<ListBucketResult><Contents><Key>k2</Key></Contents></ListBucketResult>": true,
		"<ListBucketResult><Contents><Key>k</Key></Contents></ListBucketResult>":  false,
		"": false, // it is forbidden too
	} {
		m := mock{intercept: func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodHead || listing == "" {
				return refuse(w, http.StatusForbidden, "AccessDenied")
			}
			fmt.Fprint(w, listing)
			return true
		}}
		_, err := m.open(t, Config{Region: "r"}).Size(t.Context(), "k")
		require.Error(t, err)
		require.Equal(t, missing, errors.Is(err, fs.ErrNotExist), listing)
	}
}

func TestMissingBucketIsNoMissingFile(t *testing.T) {
	for code, missingFile := range map[string]bool{"NoSuchKey": true, "NoSuchBucket": false} {
		requests := 0
		m := mock{intercept: func(w http.ResponseWriter, _ *http.Request) bool {
			requests++
			return refuse(w, http.StatusNotFound, code) // the answer to HEAD loses its body
		}}
		s := m.open(t, Config{Region: "r"})

		_, getErr := s.Get(t.Context(), "k", 0)
		_, sizeErr := s.Size(t.Context(), "k")
		_, repeatedErr := s.Size(t.Context(), "k")
		for i, err := range []error{getErr, sizeErr, repeatedErr} {
			require.Error(t, err)
			assert.Equal(t, missingFile, errors.Is(err, fs.ErrNotExist), "%s, call %d: %v", code, i, err)
			assert.Equal(t, !missingFile, strings.Contains(err.Error(), `bucket "jobs" does not exist`), "call %d: %v", i, err)
		}
		if missingFile {
			assert.LessOrEqual(t, requests, 4, "the bucket is not checked for every missing file")
		}
	}
}

func TestSize_AFailedCheckDoesNotVouchForTheBucket(t *testing.T) {
	gets := 0
	m := mock{intercept: func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet {
			gets++
		}
		if r.Method == http.MethodGet && gets == 1 {
			return refuse(w, http.StatusBadRequest, "Injected")
		}
		return refuse(w, http.StatusNotFound, "NoSuchBucket")
	}}
	s := m.open(t, Config{Region: "r"})

	_, _ = s.Size(t.Context(), "k")
	_, err := s.Size(t.Context(), "k")
	require.ErrorContains(t, err, `bucket "jobs" does not exist`)
}
