//go:build integration

package careless

import (
	"context"
	"errors"
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

// A fault is what one callback does the first time that it is called.
type fault string

const (
	exits    fault = "exits"
	blocks   fault = "blocks"
	reenters fault = "reenters"
	panics   fault = "panics"
)

// A host is the program in one run of a story.
type host struct {
	*testing.T
	ctx      context.Context // ends when a Run fails, and with the story
	stop     func()
	realTime bool
	network  *memtransport.Network
	runs     sync.WaitGroup

	faulty string // a callback's name; empty if none has a fault
	fault  fault

	constructing atomic.Bool // the story is in a function New

	mu        sync.Mutex
	calls     map[string]bool
	callbacks map[string]bool
	poisoned  map[string]bool
	latest    string // call or callback
	site      string // the file and line of the faulty callback, once it has been called
	handles   []any
	reenter   func()
	failure   error // of all Runs
}

// at is called by each callback, with the arguments that it owns. A nil host is a careful one.
func (h *host) at(name string, args ...any) {
	if h == nil || h.constructing.Load() { // t.Fatal may end the caller's own goroutine
		return
	}
	for _, arg := range args {
		overwrite(reflect.ValueOf(arg))
	}

	h.mu.Lock()
	strikes := name == h.faulty && !h.callbacks[name]
	h.callbacks[name] = true
	reenter := h.reenter
	if _, file, line, _ := runtime.Caller(1); strikes {
		h.site = fmt.Sprint(file, ":", line)
	}
	h.mu.Unlock()

	switch {
	case !strikes:
	case h.fault == exits:
		runtime.Goexit()
	case h.fault == panics:
		panic(panicText)
	case h.fault == reenters:
		reenter()
	case strings.HasPrefix(name, "access."), strings.HasSuffix(name, ".Authorize"), name == "store.Store.Commit":
		// others wait for a mutex, which stops virtual time
		for range 1000 {
			runtime.Gosched()
		}
	case h.realTime:
		time.Sleep(50 * time.Millisecond)
	default:
		time.Sleep(blockTime)
	}
}

// onReentry sets the calls that a callback makes into the library.
func (h *host) onReentry(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reenter = f
}

// callInside calls a function or a method value, and overwrites its arguments and results. It adds the
// context, takes variadic arguments as a slice, and returns the first result.
func (h *host) callInside(function any, args ...any) (first any) {
	f := reflect.ValueOf(function)
	name := path.Base(runtime.FuncForPC(f.Pointer()).Name())
	return h.invoke(strings.NewReplacer("(*", "", ")", "", "-fm", "").Replace(name), f, args)
}

// call is callInside for the story's own goroutine, which can look for poison at once.
func (h *host) call(function any, args ...any) any {
	defer h.search()
	return h.callInside(function, args...)
}

// callAs is call where the runtime has another name, as for generic and promoted methods.
func (h *host) callAs(name string, function any, args ...any) any {
	defer h.search()
	return h.invoke(name, reflect.ValueOf(function), args)
}

func (h *host) invoke(name string, f reflect.Value, args []any) any {
	h.mu.Lock()
	h.calls[name] = true
	h.latest = name
	h.mu.Unlock()

	var in []reflect.Value
	for t := range f.Type().Ins() {
		switch {
		case t == reflect.TypeFor[context.Context]():
			in = append(in, reflect.ValueOf(h.ctx))
		case len(args) == 0:
			in = append(in, reflect.Zero(t))
		default:
			in = append(in, reflect.ValueOf(args[0]).Convert(t))
			args = args[1:]
		}
	}
	call := f.Call
	if f.Type().IsVariadic() {
		call = f.CallSlice
	}
	out := call(in)

	for _, v := range slices.Concat(in, out) {
		if err, failed := v.Interface().(error); failed && h.faulty == "" {
			h.Errorf("%s: %v", name, err)
		}
		overwrite(v)
	}
	if len(out) == 0 {
		return nil
	}
	if first := out[0]; first.Kind() == reflect.Pointer && !pointsToData(first.Type()) {
		h.watch(first.Interface())
	}
	return out[0].Interface()
}

// watch adds a handle to those that are searched for poison.
func (h *host) watch(handle any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.handles = append(h.handles, handle)
}

func (h *host) search() {
	if h.realTime {
		return // only once all has stopped
	}
	synctest.Wait()
	if !raceDetector { // which would report the reads, because they take no locks
		h.searchNow()
	}
}

// searchAtEnd waits for every Run, and for the goroutines that their contexts have started by ending.
func (h *host) searchAtEnd() {
	h.runs.Wait()
	if !h.realTime {
		synctest.Wait()
	}
	h.searchNow()
}

func (h *host) searchNow() {
	if h.faulty == "" {
		search{map[place]bool{}, h.foundPoison}.visit(reflect.ValueOf(h.handles), "")
	}
}

func (h *host) foundPoison(where string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.poisoned[where] {
		h.poisoned[where] = true
		h.Errorf("after %s, %s has what the host has overwritten", h.latest, where)
	}
}

// pass lets virtual time pass.
func (h *host) pass(d time.Duration) {
	select {
	case <-time.After(d):
	case <-h.ctx.Done():
	}
	h.search()
}

// until waits for a condition, unless a Run has failed.
func (h *host) until(what string, cond func() bool) {
	for end := time.Now().Add(3 * time.Minute); h.ctx.Err() == nil && !cond(); h.pass(100 * time.Millisecond) {
		if time.Now().After(end) {
			h.Errorf("waited in vain for %s", what)
			h.stop()
		}
	}
}

// await waits until a callback has been called.
func (h *host) await(callback string) {
	h.until(callback, func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return h.callbacks[callback]
	})
}

// run starts a Run.
func (h *host) run(run func(context.Context) error) {
	h.runs.Go(func() {
		if err := run(h.ctx); err != nil {
			h.mu.Lock()
			h.failure = errors.Join(h.failure, err)
			h.mu.Unlock()
			h.stop()
		}
	})
}

// construct calls a function New that asks its plug-ins for their names or features.
func (h *host) construct(function any, args ...any) any {
	h.constructing.Store(true)
	defer h.constructing.Store(false)
	return h.call(function, args...)
}

// aside makes calls whose callbacks run on the caller's goroutine. It does so twice, each time on a new
// goroutine, because the library must still work after the first has exited.
func (h *host) aside(calls ...func()) {
	for _, call := range slices.Repeat(calls, 2) {
		var caller sync.WaitGroup
		caller.Go(call)
		caller.Wait()
	}
}

// done is at for a callback that returns an error.
func (h *host) done(name string, args ...any) error {
	h.at(name, args...)
	return nil
}
