package fileserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

var errDeleting = errors.New("the file is being deleted; try again")

// has reports whether the store has a file, and counts that as a use of it.
func (s *Server) has(ctx context.Context, ref files.Ref) (bool, error) {
	s.mu.Lock()
	e := s.index[ref.Key()]
	if e != nil {
		e.used = time.Now()
	}
	deleting := e != nil && e.deleting
	s.mu.Unlock()
	if deleting {
		return false, errDeleting
	}
	size, err := s.content.size(ctx, s.storeKey(ref.Key()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, s.setDown(ctx, err)
	}
	silence.Progress(ctx)
	return err == nil && size == ref.Size, nil
}

// isUploaded is has for a file that the caller can send. A small one that the index lacks is written
// without a look at the store, which would nearly always be in vain.
func (s *Server) isUploaded(ctx context.Context, ref files.Ref) (bool, error) {
	s.mu.Lock()
	indexed := s.index[ref.Key()] != nil
	s.mu.Unlock()
	if !indexed && ref.Size <= files.MaxSmallFile {
		return false, nil
	}
	return s.has(ctx, ref)
}

// checkRoom returns why a caller cannot add so many bytes. The caller holds mu.
func (s *Server) checkRoom(c caller, bytes, free int64) error {
	const advice = "forget jobs that are no longer needed, and run meros files collect"
	objects, maxObjects := s.objects()
	switch own := s.used[c.space]; {
	case objects >= maxObjects:
		s.recordRefusal(c, offer.Problem{Code: "files-full", Advice: objectsAdvice}, "the number of files that the masters can keep", bytes)
		return TooManyObjects(maxObjects)
	case len(s.index) >= maxFiles:
		s.recordRefusal(c, offer.Problem{Code: "files-full", Advice: "Forget jobs and run meros files collect."}, "the number of files in the store", bytes)
		return files.Errorf(http.StatusInsufficientStorage, "the file store is full: it has %d files, counting those in packs (allowed: %d); %s", len(s.index), maxFiles, advice)
	case s.used[""]+bytes > s.cfg.Limit:
		s.recordRefusal(c, offer.Problem{Code: "files-full", Advice: storeFullAdvice}, "the file store's limit", bytes)
		return files.Errorf(http.StatusInsufficientStorage, "the file store is full: it has %d bytes, and %d more do not fit (allowed: %d MiB); %s, or raise --files-limit",
			s.used[""], bytes, s.cfg.Limit>>20, advice)
	case own+bytes > c.limit || s.count[c.space] >= maxFiles/4 && c.space != files.SpaceOf(""):
		s.recordRefusal(c, offer.Problem{Code: "files-full", Advice: capAdvice}, fmt.Sprintf("its cap of %d MiB", c.limit>>20), bytes)
		return files.Errorf(http.StatusInsufficientStorage, "the tenant has %d bytes of files, and %d more do not fit (allowed by the policy's caps, file_mib: %d MiB, in %d files); %s",
			own, bytes, c.limit>>20, maxFiles/4, advice)
	case bytes+s.inFlight > free:
		s.recordRefusal(c, offer.Problem{Code: "files-disk-full", Advice: diskFullAdvice}, "the free space of the file store's disk", bytes)
		if successor := s.successor(bytes + s.inFlight); successor != "" {
			return LeaderFull(successor)
		}
		return files.Errorf(http.StatusInsufficientStorage, "the file store is full: %d more bytes would leave the master's log too little of its disk; %s", bytes, advice)
	}
	return nil
}

// find looks only in the caller's own space, so it says nothing about the files of others.
func (s *Server) find(_ http.ResponseWriter, r *http.Request, c caller) (any, error) {
	contents, err := decode[files.Content](r)
	if err = cmp.Or(err, s.writable(r.Context())); err != nil {
		return nil, err
	}
	stored, err := s.uploadedOf(r.Context(), c.space, contents)
	if err != nil {
		return nil, err
	}
	refs, missing, bytes := make([]offer.FileRef, len(contents)), map[string]bool{}, int64(0)
	signer := s.newSigner()
	for i, content := range contents {
		if stored[i] {
			refs[i] = signer.sign(c.space, content).Text()
		} else if !missing[content.Digest] {
			missing[content.Digest], bytes = true, bytes+content.Size
		}
	}
	if bytes == 0 {
		return refs, nil
	}
	free := s.free()
	s.mu.Lock()
	defer s.mu.Unlock()
	return refs, s.checkRoom(c, bytes, free)
}

// uploadedOf is isUploaded for each content, a few at once.
func (s *Server) uploadedOf(ctx context.Context, space string, contents []files.Content) ([]bool, error) {
	found, indexes := make([]bool, len(contents)), make([]int, len(contents))
	for i, content := range contents {
		if err := content.Validate(); err != nil {
			return nil, files.Errorf(http.StatusBadRequest, "%v", err)
		}
		indexes[i] = i
	}
	return found, files.Each(ctx, indexes, func(ctx context.Context, i int) (err error) {
		found[i], err = s.isUploaded(ctx, files.Ref{Content: contents[i], Space: space})
		return err
	})
}

// room refuses files by their sizes, before the client spends minutes on their digests. A size counts
// once, and not at all if the caller has a file of it, since those may have the same content.
func (s *Server) room(_ http.ResponseWriter, r *http.Request, c caller) (any, error) {
	sizes, err := decode[int64](r)
	if err != nil {
		return nil, err
	}
	unknown := map[int64]bool{}
	for _, size := range sizes {
		if size < 0 || size > files.MaxFile {
			return nil, files.Errorf(http.StatusBadRequest, "size %d (allowed: 0 to %d)", size, int64(files.MaxFile))
		}
		unknown[size] = true
	}
	free := s.free()
	s.mu.Lock()
	defer s.mu.Unlock()
	var bytes int64
	for size := range unknown {
		bytes += size
	}
	// The index is long, so it is searched only for files that would not fit if all were new.
	objects, maxObjects := s.objects()
	if objects < maxObjects && bytes <= min(s.cfg.Limit-s.used[""], c.limit-s.used[c.space], free-s.inFlight) {
		return struct{}{}, nil
	}
	for key, e := range s.index {
		if unknown[e.size] && strings.HasPrefix(key, c.space) {
			delete(unknown, e.size)
			bytes -= e.size
		}
	}
	if bytes == 0 {
		return struct{}{}, nil
	}
	return struct{}{}, s.checkRoom(c, bytes, free)
}

// A pacedBody gives each read its own deadline, and remembers the client's failure.
type pacedBody struct {
	io.Reader
	ctx     context.Context
	control *http.ResponseController
	err     error
}

func (b *pacedBody) Read(p []byte) (int, error) {
	_ = b.control.SetReadDeadline(time.Now().Add(files.Silence)) // if the server has deadlines
	n, err := b.Reader.Read(p)
	if n > 0 {
		silence.Progress(b.ctx)
	}
	if err == io.EOF {
		_ = b.control.SetReadDeadline(time.Time{}) // or the request's context would end while the store works
	} else if err = cmp.Or(err, b.ctx.Err()); err != nil {
		b.err = err
	}
	return n, err
}

// put always reads the content: having it is what earns the reference.
func (s *Server) put(w http.ResponseWriter, r *http.Request, c caller) (any, error) {
	ctx := r.Context()
	content := files.Content{Kind: files.Kind(cmp.Or(r.URL.Query().Get("kind"), "f")), Digest: strings.ToLower(r.PathValue("digest")), Size: r.ContentLength}
	if err := content.Validate(); err != nil {
		return nil, files.Errorf(http.StatusBadRequest, "%v", err)
	}
	ref := s.newSigner().sign(c.space, content)
	body := &pacedBody{Reader: files.Verified(r.Body, content), ctx: ctx, control: http.NewResponseController(w)}
	_ = body.control.SetWriteDeadline(time.Time{})
	release, err := s.transfers.Take(c.tenant, "uploads", maxUploads)
	if err != nil {
		return nil, files.Errorf(http.StatusTooManyRequests, "%v", err)
	}
	defer release()
	found, err := s.isUploaded(ctx, ref)
	if err = cmp.Or(s.writable(ctx), err); err == nil && !found {
		err = s.store(ctx, c, ref, body)
	}
	if body.err == nil && (err == nil || files.StatusOf(err) != http.StatusServiceUnavailable) { // a client that is still sending would not see the answer
		_, _ = files.Copy(io.Discard, body)
	}
	if body.err == files.ErrDigest {
		return nil, files.Errorf(http.StatusBadRequest, "%v; it may have changed during the upload", body.err)
	}
	return files.Stored{Ref: ref.Text()}, cmp.Or(body.err, err)
}

func (s *Server) store(ctx context.Context, c caller, ref files.Ref, body *pacedBody) error {
	if ref.Size == 0 { // a store need not read what is empty
		if _, err := body.Read(nil); err != io.EOF {
			return err
		}
	}
	return s.account(c, []files.Ref{ref}, body, func() error { return s.cfg.Store.Put(ctx, s.storeKey(ref.Key()), ref.Size, body) })
}

// account lets write store the files of a body if they fit, and records the outcome.
func (s *Server) account(c caller, refs []files.Ref, body *pacedBody, write func() error) error {
	var size int64
	for _, ref := range refs {
		size += ref.Size
	}
	free := s.free()
	s.mu.Lock()
	err := s.checkRoom(c, size, free)
	if err == nil {
		err = s.beginWrite(refs)
	}
	if err == nil {
		s.charge(c.space, size)
		s.inFlight += size
	}
	s.mu.Unlock()
	if err != nil {
		return err
	}
	err = write()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.charge(c.space, -size)
	s.inFlight -= size
	s.endWrite(refs)
	switch {
	case err == nil:
		for _, ref := range refs {
			s.touch(ref.Key(), ref.Size)
		}
		s.unwritable = nil
	case files.StatusOf(err) == http.StatusInsufficientStorage: // the store has named the limit
		if IsDiskFull(err) {
			s.diskFullAt = time.Now()
		}
	case IsDiskFull(err):
		s.diskFullAt = time.Now()
		return files.Errorf(http.StatusInsufficientStorage, "the file store is full: its disk has no room for %d more bytes", size)
	case silence.Passed(body.ctx), body.err == nil && body.ctx.Err() == nil:
		s.unwritable, s.failedAt = err, time.Now()
	}
	return err
}
