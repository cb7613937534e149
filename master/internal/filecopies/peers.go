package filecopies

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/master/internal/items"
)

// The routes between masters.
const (
	// Path begins them all.
	Path = files.Path + "/copies/"

	copyRoute      = "copy"      // GET and PUT the blocks of ?file=
	statusRoute    = "status"    // GET a status
	inventoryRoute = "inventory" // GET the names of the intact copies
	plainRoute     = "plain"     // GET and DELETE the plain file ?key=
	plainListRoute = "plain-list"

	// proofHeader shows that the sender has the cluster's log. Masters without TLS have no other
	// credentials.
	proofHeader = "Meros-Copies-Proof"
)

const (
	// answerSilence bounds the wait for another master that has only to read its disk.
	answerSilence = 10 * time.Second
	// skipSilentFor keeps a master that hangs from delaying each of many reads.
	skipSilentFor = 2 * time.Second
	maxAnswer     = 512 << 20 // bytes of JSON
)

// An identity is what masters derive from the file server's record.
type identity struct {
	record  *registry.Item
	cluster string
	proof   string // empty without a record
}

func (k *Keeper) identify() *identity {
	record, _ := k.env.Items().Get(items.FilesKind, "")
	if record == nil {
		return &identity{cluster: k.env.Cluster()}
	}
	id, _ := k.identity.Load().(*identity)
	if id == nil || id.record != record {
		id = &identity{record: record, cluster: k.env.Cluster()}
		secret := fileserver.ReadRecord(record.Value).Secret()
		id.proof = fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "copies of %s with %x", id.cluster, secret)))
		k.identity.Store(id)
	}
	return id
}

func (k *Keeper) cluster() string { return k.identify().cluster }

// members fails while the elector knows none, since a copy would seem lost.
func (k *Keeper) members(ctx context.Context) ([]election.Member, error) {
	members, err := k.env.Members(ctx)
	if err == nil && len(members) == 0 {
		err = errors.New("the list of masters is not known yet")
	}
	return members, err
}

func (k *Keeper) isSelf(m election.Member) bool { return m.Address == k.env.Address() }

// others returns the other masters, those first that are most likely to have a copy.
func (k *Keeper) others(ctx context.Context) ([]election.Member, error) {
	members, err := k.members(ctx)
	rank := func(m election.Member) int {
		return slices.Index([]bool{m.Leader, !m.Unresponsive, true}, true)
	}
	others := slices.DeleteFunc(members, k.isSelf)
	slices.SortStableFunc(others, func(a, b election.Member) int { return rank(a) - rank(b) })
	return others, err
}

// A request goes to another master.
type request struct {
	method, address, route string
	query                  url.Values
	body                   io.Reader
	size                   int64
}

// send returns the body of a successful answer. Ctx needs a silence limit.
func (k *Keeper) send(ctx context.Context, req request) (io.ReadCloser, error) {
	r, err := http.NewRequestWithContext(ctx, req.method, "http://"+req.address+Path+req.route+"?"+req.query.Encode(), req.body)
	if err != nil {
		return nil, err
	}
	r.ContentLength = req.size
	r.Header.Set(proofHeader, k.identify().proof)

	answer, err := k.env.Transport.RoundTrip(r)
	if err != nil {
		// Without %w, so that no error of the network passes for a missing file or a full disk.
		return nil, fmt.Errorf("master %s %w: %v", req.address, errSilent, err)
	}
	if answer.StatusCode == http.StatusOK {
		return answer.Body, nil
	}

	defer answer.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<10))
	switch answer.StatusCode {
	case http.StatusGone:
		return nil, fmt.Errorf("master %s: %w", req.address, errLacking)
	case http.StatusInsufficientStorage:
		return nil, fmt.Errorf("master %s: %w", req.address, errNoRoom)
	}
	return nil, fmt.Errorf("master %s answers %d: %.200s", req.address, answer.StatusCode, bytes.TrimSpace(text))
}

var errSilent = errors.New("does not answer")

// stream is send for an answer that may be long. The time between reads is no silence of the sender.
func (k *Keeper) stream(ctx context.Context, req request) (io.ReadCloser, error) {
	ctx, cancel := silence.Limit(ctx, answerSilence)
	body, err := k.send(ctx, req)
	if err != nil {
		cancel()
		return nil, err
	}
	return &answerBody{ctx: ctx, body: silence.Body(ctx, body), cancel: cancel, resume: silence.PauseInnermost(ctx)}, nil
}

type answerBody struct {
	ctx            context.Context
	body           io.ReadCloser
	cancel, resume func()
}

func (b *answerBody) Read(p []byte) (int, error) {
	b.resume()
	defer func() { b.resume = silence.PauseInnermost(b.ctx) }()
	return b.body.Read(p)
}

func (b *answerBody) Close() error {
	defer b.cancel()
	return b.body.Close()
}

// ask decodes another master's answer into out.
func (k *Keeper) ask(ctx context.Context, address, route string, out any) error {
	body, err := k.stream(ctx, request{method: http.MethodGet, address: address, route: route})
	if err != nil {
		return err
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, maxAnswer))
	if err == nil {
		err = json.Unmarshal(data, out)
	}
	if err != nil {
		return fmt.Errorf("read the answer of master %s: %w", address, err)
	}
	return nil
}

func (k *Keeper) statusOf(ctx context.Context, m election.Member) (s status, err error) {
	if k.isSelf(m) {
		return k.status(ctx)
	}
	err = k.ask(ctx, m.Address, statusRoute, &s)
	return s, err
}

// getBlocks returns another master's file from c.Position(offset) on.
func (k *Keeper) getBlocks(ctx context.Context, address string, c copyfile.Copy, offset int64) (io.ReadCloser, error) {
	k.mu.Lock()
	skip := time.Now().Before(k.silentUntil[address])
	if !skip {
		delete(k.silentUntil, address)
	}
	k.mu.Unlock()
	if skip {
		return nil, fmt.Errorf("master %s %w", address, errSilent)
	}

	query := url.Values{"file": {c.FileName()}, "offset": {strconv.FormatInt(offset, 10)}}
	blocks, err := k.stream(ctx, request{method: http.MethodGet, address: address, route: copyRoute, query: query})
	if errors.Is(err, errSilent) && ctx.Err() == nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.silentUntil[address] = time.Now().Add(skipSilentFor)
	}
	return blocks, err
}
