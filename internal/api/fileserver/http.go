package fileserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	// downloadStep is how much a client must take within files.Silence.
	downloadStep = 256 << 10
	maxUploads   = 32
	maxFiles     = 2_000_000 // a tenant may have a quarter
)

// A caller is who sends a request, and whose files it is about.
type caller struct {
	owner    string // as from TenantOf
	space    string
	limit    int64
	operator bool
	writes   bool
	// forTask is true if a slave acts for a task. Tenant is then the context of that task's tenant, and
	// otherwise the request's own.
	forTask bool
	tenant  context.Context
}

// seesStore reports whether the caller may learn where the store is. What a slave is told reaches
// the task's tenant.
func (c caller) seesStore() bool { return c.space == files.SpaceOf("") }

// withoutLocation replaces an error that names a path or an address of the store.
func (s *Server) withoutLocation(err error) error {
	_, worded := errors.AsType[*files.Error](err)
	located := errors.As(err, new(*fs.PathError)) || errors.As(err, new(*url.Error)) || strings.Contains(err.Error(), s.cfg.Store.String())
	if worded || !located {
		return err
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return fmt.Errorf("the file store is unavailable: %w", errno)
	}
	return errors.New("the file store is unavailable")
}

// TenantOf returns the tenant whose files the caller of ctx writes. Operators share the tenant "".
func TenantOf(ctx context.Context) string {
	if access.Can(ctx, access.ManageSlaves, access.Object{}) {
		return ""
	}
	p, _ := access.PrincipalFrom(ctx)
	return cmp.Or(p.Name, "(anonymous)")
}

func (s *Server) callerOf(r *http.Request) (c caller, err error) {
	ctx := r.Context()
	tenant := TenantOf(ctx)
	c.operator, c.tenant = tenant == "", ctx
	slave := access.Can(ctx, access.RegisterSlave, access.Object{})
	terms, err := access.TermsOf(ctx)
	if err != nil {
		return c, err
	}
	c.writes = c.operator || slave || access.Can(ctx, access.WriteJob, access.Object{}) || terms.Capped() && len(terms.Jobs())+len(terms.Roles()) > 0
	if !c.writes && !access.Can(ctx, access.ViewCluster, access.Object{}) {
		return c, files.Errorf(http.StatusForbidden, "%v", access.Check(ctx, access.ViewCluster, access.Object{}))
	}
	if named := r.Header.Values(files.TenantHeader); slave && len(named) > 0 {
		tenant, _ = url.PathUnescape(named[0])
		c.forTask = true
		if tenant != "" {
			c.tenant = s.cfg.ActAs(ctx, tenant)
		}
		if terms, err = access.TermsOf(c.tenant); err != nil {
			return c, err
		}
	}
	c.owner = tenant
	c.space, c.limit = files.SpaceOf(tenant), s.cfg.Limit
	if tenant != "" {
		c.limit = cmp.Or(int64(terms.Cap().FileMiB)<<20, s.cfg.Limit/4)
	}
	return c, nil
}

// ServeHTTP implements http.Handler. The caller has been authenticated.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.mux.ServeHTTP(w, r) }

func (s *Server) routes() *http.ServeMux {
	const anyone, writers, operators = 0, 1, 2
	mux := http.NewServeMux()
	route := func(method, pattern string, who int, serve func(http.ResponseWriter, *http.Request, caller) (any, error)) {
		mux.HandleFunc(method+" "+files.Path+pattern, func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := silence.Limit(r.Context(), files.StoreSilence)
			defer cancel()
			r = r.WithContext(ctx)
			w, stop := httpclient.ReportProgress(w, r)
			defer stop()
			var answer any
			c, err := s.callerOf(r)
			switch slip := cmp.Or(httpguard.CheckDryRun(r, httpguard.PeekCall(r)), httpguard.CheckQuery(r)); {
			case err != nil:
			case slip != nil:
				err = files.Errorf(http.StatusBadRequest, "%v", slip)
			case who == writers && !c.writes:
				err = files.Errorf(http.StatusForbidden, "only those who may run jobs or frameworks may store files")
			case who == operators && !c.operator:
				err = files.Errorf(http.StatusForbidden, "only operators may do this")
			default:
				err = s.open(r.Context(), pattern == "/resume")
			}
			if err == nil {
				answer, err = serve(w, r, c)
			}
			if c.forTask && files.StatusOf(err) == http.StatusNotImplemented && s.cfg.Load() != nil {
				// The cluster had a store, so the task waits until its files have been moved.
				err = files.Errorf(http.StatusServiceUnavailable, "%v", err)
			}
			if err != nil && !c.seesStore() {
				err = s.withoutLocation(err)
			}
			if err != nil && silence.Passed(ctx) {
				err = fmt.Errorf("the file store has made no progress for %v", files.StoreSilence)
			}
			if answer != nil || err != nil {
				stop()
				_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(files.Silence))
				files.Reply(w, answer, err)
			}
		})
	}
	mux.HandleFunc("GET "+files.Path+"/leader", func(http.ResponseWriter, *http.Request) {}) // followers redirect
	route("GET", "", anyone, s.usage)
	route("GET", "/ready", anyone, func(_ http.ResponseWriter, r *http.Request, _ caller) (any, error) {
		return struct{}{}, s.writable(r.Context())
	})
	route("GET", "/{ref}", anyone, s.get)
	route("POST", "/verify/{ref}", anyone, s.dropDamaged)
	route("PUT", "/sha256/{digest}", writers, s.put)
	route("POST", "/batch", anyone, s.getBatch)
	route("PUT", "/batch", writers, s.putBatch)
	route("POST", "/room", writers, s.room)
	route("POST", "/find", writers, s.find)
	route("POST", "/renew", writers, s.renew)
	route("POST", "/collect", writers, s.collectNow)
	route("POST", "/resume", operators, s.usage)
	return mux
}

func (s *Server) writable(ctx context.Context) error {
	if err := s.cfg.Check(ctx); err != nil {
		return err
	}
	return s.probe(ctx)
}

func (s *Server) usage(_ http.ResponseWriter, r *http.Request, c caller) (any, error) {
	err := s.writable(r.Context())
	s.mu.Lock()
	defer s.mu.Unlock()
	u := files.Usage{Store: s.cfg.Store.String(), Limit: c.limit}
	if !c.seesStore() {
		u.Store = "the file store"
	}
	for key, e := range s.index {
		if c.operator || strings.HasPrefix(key, c.space) {
			u.Files, u.Bytes = u.Files+1, u.Bytes+e.size
		}
	}
	return u, err
}

func decode[T any](r *http.Request) (list []T, err error) {
	if err := json.NewDecoder(io.LimitReader(r.Body, 4<<20)).Decode(&list); err != nil || len(list) > files.MaxEntries {
		return nil, files.Errorf(http.StatusBadRequest, "the body must be a JSON array of at most %d entries", files.MaxEntries)
	}
	return list, nil
}

// locate returns the reference of a request, or with the parameter path that of a file in its tree.
func (s *Server) locate(r *http.Request) (files.Ref, error) {
	ref, err := s.require(r.Context(), offer.FileRef(r.PathValue("ref")))
	if err != nil || !r.URL.Query().Has("path") {
		return ref, err
	}
	tree, err := s.trees.Get(ref.Text(), func() (files.Tree, error) { return s.tree(r.Context(), ref) })
	if err != nil {
		return ref, err
	}
	name := r.URL.Query().Get("path")
	entry, _ := tree.Find(name)
	if entry.Ref == "" { // a directory has none either
		return ref, files.Errorf(http.StatusGone, "the tree has no file %.200q", name)
	}
	return s.require(r.Context(), entry.Ref)
}

// require parses a valid reference to a file that the store has.
func (s *Server) require(ctx context.Context, text offer.FileRef) (files.Ref, error) {
	ref, err := s.newSigner().verify(text)
	if err != nil {
		return ref, err
	}
	if found, err := s.has(ctx, ref); found || err != nil {
		return ref, err
	}
	if ref.Size <= files.MaxSmallFile {
		failed := s.content.rescan(ctx, s.storeKey(ref.Space+"/"))
		if found, err := s.has(ctx, ref); found || err != nil {
			return ref, err
		}
		if failed != nil { // the file may be in a pack that cannot be read now
			return ref, failed
		}
	}
	return ref, cmp.Or(s.probe(ctx), files.Errorf(http.StatusGone, "it is missing from the file store, or damaged there"))
}

func (s *Server) tree(ctx context.Context, ref files.Ref) (t files.Tree, err error) {
	if ref.Kind != files.KindTree {
		return t, files.Errorf(http.StatusBadRequest, "the reference is not that of a tree")
	}
	content, err := s.content.get(ctx, s.storeKey(ref.Key()), 0)
	if err != nil {
		return t, err
	}
	defer content.Close()
	data, err := io.ReadAll(io.LimitReader(content, ref.Size))
	if err != nil {
		return t, err
	}
	if files.HashBytes(ref.Kind, data) != ref.Content {
		return t, files.Errorf(http.StatusGone, "the tree is damaged in the file store")
	}
	if t, err = files.ParseTree(data); err != nil {
		err = files.Errorf(http.StatusBadRequest, "%v", err)
	}
	return t, err
}

func (s *Server) get(w http.ResponseWriter, r *http.Request, _ caller) (any, error) {
	ctx, query := r.Context(), r.URL.Query()
	ref, err := s.locate(r)
	if err != nil {
		return nil, err
	}
	offset, err := strconv.ParseInt(cmp.Or(query.Get("offset"), "0"), 10, 64)
	if err != nil || offset < 0 || offset > ref.Size {
		return nil, files.Errorf(http.StatusBadRequest, "offset %.40q (allowed: 0 to %d)", query.Get("offset"), ref.Size)
	}
	bucket, signs := s.cfg.Store.(interface {
		URL(ctx context.Context, key string) (string, error)
	})
	if signs && query.Get("direct") == "true" && offset == 0 && ref.Size >= 1<<20 {
		if to, err := bucket.URL(ctx, s.storeKey(ref.Key())); err == nil {
			w.Header().Set("Location", to)
			w.WriteHeader(http.StatusSeeOther)
			return nil, nil
		}
	}
	lastByte := max(ref.Size-1, 0) // a bucket refuses a range that begins at the end
	content, err := s.content.get(ctx, s.storeKey(ref.Key()), min(offset, lastByte))
	if err != nil {
		return nil, err
	}
	defer content.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": path.Base(cmp.Or(query.Get("path"), ref.Digest))}))
	w.Header().Set("Content-Length", strconv.FormatInt(ref.Size-offset, 10))
	for left := ref.Size - offset; left > 0 && ctx.Err() == nil && err == nil; left -= downloadStep {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(files.Silence))
		_, err = io.CopyN(w, content, min(left, downloadStep)) // after an error, the client sees a short body
		silence.Progress(ctx)
	}
	return nil, nil
}

// dropDamaged deletes a file whose content has changed, so that the next upload replaces it.
func (s *Server) dropDamaged(_ http.ResponseWriter, r *http.Request, c caller) (any, error) {
	ref, err := s.locate(r)
	if err != nil {
		return nil, err
	}
	release, err := s.transfers.Take(c.tenant, "uploads", maxUploads)
	if err != nil {
		return nil, err
	}
	defer release()
	key := s.storeKey(ref.Key())
	reader := &batchReader{from: s.content}
	defer reader.close()
	content, err := reader.open(r.Context(), key)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	if _, err = files.Copy(io.Discard, files.Verified(content, ref.Content)); err != files.ErrDigest {
		return struct{}{}, err
	}
	reader.close() // Windows cannot replace an open file
	s.cfg.Logger.Error("deleting a damaged file from the file store", "key", key)
	// Another copy may be intact. The next listing counts it again.
	removeCopy := func(ctx context.Context, _ []string) error {
		if reader.last == nil {
			return s.cfg.Store.Delete(ctx, key)
		}
		return s.content.deleteFromPack(ctx, reader.last.key, []fileID{idOf(key)})
	}
	return struct{}{}, s.delete(r.Context(), []string{ref.Key()}, time.Now().Add(time.Hour), new(files.Usage), removeCopy)
}

func (s *Server) renew(_ http.ResponseWriter, r *http.Request, c caller) (any, error) {
	texts, err := decode[offer.FileRef](r)
	if err != nil {
		return nil, err
	}
	m := s.newMarker()
	m.space = c.space
	signer := s.newSigner()
	for _, text := range texts {
		if ref, err := signer.verify(text); err == nil {
			m.mark(ref)
		} else {
			m.incomplete = true
		}
	}
	err = m.follow(r.Context())
	return files.Renewed{Complete: !m.incomplete}, err
}

func (s *Server) collectNow(_ http.ResponseWriter, r *http.Request, c caller) (any, error) {
	// The default must not stand in for a longer time that is misspelt or misplaced.
	if err := httpguard.CheckNoBody(r); err != nil {
		return nil, files.Errorf(http.StatusBadRequest, "%v", err)
	}
	text := "2h"
	if r.URL.RawQuery != "" {
		text = r.URL.Query().Get("unused_for")
	}
	unused, err := time.ParseDuration(text)
	if err != nil || unused < 0 {
		return nil, files.Errorf(http.StatusBadRequest, "unused_for %.40q (allowed: a duration such as 2h)", text)
	}
	if c.operator {
		c.space = ""
	}

	collected, err := s.collect(r.Context(), c.space, unused, false)
	if collected.Files > 0 {
		httpguard.LogDeletion(s.cfg.Logger, r, "files", collected.Files)
	}
	return collected, err
}
