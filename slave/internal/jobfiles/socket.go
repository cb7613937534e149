package jobfiles

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// Functions have no credentials of the cluster, so they use the file store through their slave, on the
// executors' socket. A token says against which tenant their files count.

// fileTokenKey returns a key that outlives the slave's process, as functions do.
func (s *Store) fileTokenKey() []byte {
	name := filepath.Join(s.env.Dir, "files.key")
	key, _ := os.ReadFile(name)
	if len(key) < 32 {
		key = []byte(rand.Text() + rand.Text())
		if err := os.WriteFile(name, key, 0o600); err != nil { // a full disk must not keep the slave from starting
			s.env.Log.Warn("functions will lose the file store when this slave restarts", "err", err)
		}
	}
	return key
}

// Key returns the key that signs the tokens of the socket. The caller must not change it.
func (s *Store) Key() []byte { return s.key }

// Token returns the token of a tenant's functions.
func (s *Store) Token(tenant string) string {
	mac := hmac.New(sha256.New, s.key)
	mac.Write([]byte(tenant))
	return hex.EncodeToString([]byte(tenant)) + "." + hex.EncodeToString(mac.Sum(nil))
}

type pacedReader struct {
	io.Reader
	pace func(time.Time) error
}

func (r pacedReader) Read(p []byte) (int, error) {
	_ = r.pace(time.Now().Add(files.Silence)) // if the server has deadlines
	return r.Reader.Read(p)
}

// Limits of the socket. Functions repeat a request that is refused for them.
const maxFileConns, maxTenantTransfers = 512, 128

// Serve serves until ctx ends. others are the socket's further handlers, by pattern.
func (s *Store) Serve(ctx context.Context, ln net.Listener, others map[string]http.Handler) {
	mux := s.functionFiles()
	for pattern, handler := range others {
		mux.Handle(pattern, handler)
	}
	conns := transport.NewLimit(maxFileConns, maxFileConns)
	_ = transport.ServeHTTP(ctx, ln, mux, nil, conns, s.env.Log) // it fails only with the listener
}

// functionFiles serves a part of the file store's API. It offers no search by digest, which would
// turn a digest into a permission.
func (s *Store) functionFiles() *http.ServeMux {
	mux, transfers := http.NewServeMux(), transport.NewLimit(maxFileConns, maxTenantTransfers)
	now, cancel := context.WithCancel(context.Background())
	cancel()
	route := func(pattern string, serve func(http.ResponseWriter, *http.Request, *files.Client) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			token := r.Header.Get("Authorization")
			name, _, _ := strings.Cut(token, ".")
			tenant, _ := hex.DecodeString(name)
			if !hmac.Equal([]byte(token), []byte(s.Token(string(tenant)))) {
				files.Reply(w, nil, files.Errorf(http.StatusForbidden, "the token is not one of this slave"))
				return
			}
			leave, ok := transfers.Enter(now, name)
			if !ok {
				w.Header().Set("Connection", "close")
				files.Reply(w, nil, files.Errorf(http.StatusTooManyRequests, "the tenant has too many transfers on this slave (allowed: %d)", maxTenantTransfers))
				return
			}
			defer leave()
			client := s.Client(string(tenant))
			client.Patience = time.Nanosecond          // the function waits
			w, stop := httpclient.ReportProgress(w, r) // the client bounds the leader's silence
			defer stop()
			answer, err := serve(w, r, client)
			if r.Context().Err() == nil {
				s.recordRequest(r.URL.Path, err)
			}
			if answer != nil || err != nil {
				stop()
				_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(files.Silence))
				files.Reply(w, answer, err)
			}
		})
	}
	route("GET "+files.Path+"/{ref}", func(w http.ResponseWriter, r *http.Request, c *files.Client) (any, error) {
		resp, err := c.Forward(r.Context(), r.PathValue("ref"), r.URL.Query().Get("offset"))
		if err != nil {
			return nil, err
		}
		defer resp.Close()
		if _, err := files.Copy(w, pacedReader{resp, http.NewResponseController(w).SetWriteDeadline}); err != nil {
			panic(http.ErrAbortHandler) // so that the function does not take a part for the whole
		}
		return nil, nil
	})
	route("PUT "+files.Path+"/sha256/{digest}", func(w http.ResponseWriter, r *http.Request, c *files.Client) (any, error) {
		content := files.Content{Kind: files.Kind(r.URL.Query().Get("kind")), Digest: r.PathValue("digest"), Size: r.ContentLength}
		if err := content.Validate(); err != nil {
			return nil, files.Errorf(http.StatusBadRequest, "%v", err)
		}
		ref, err := c.PutOnce(r.Context(), content, pacedReader{r.Body, http.NewResponseController(w).SetReadDeadline})
		return files.Stored{Ref: ref}, err
	})
	route("POST "+files.Path+"/renew", func(_ http.ResponseWriter, r *http.Request, c *files.Client) (any, error) {
		var refs []offer.FileRef
		if err := json.NewDecoder(io.LimitReader(r.Body, 4<<20)).Decode(&refs); err != nil {
			return nil, files.Errorf(http.StatusBadRequest, "%v", err)
		}
		return struct{}{}, c.Renew(r.Context(), refs)
	})
	return mux
}

// recordRequest counts the outcome of a request to the file store that a function repeats by itself.
func (s *Store) recordRequest(path string, err error) {
	if !files.IsFailure(err) {
		err = nil
	}
	s.env.Failures.Record(path, err)
}
