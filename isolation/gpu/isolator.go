package gpu

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// releaseTimeout bounds the wait for GPUs that are offered again while the container that had them
// is still being cleaned up.
const releaseTimeout = 30 * time.Second

// An Isolator assigns GPUs to containers.
type Isolator struct {
	cfg     Config
	created time.Time

	discovering sync.Mutex
	discovered  atomic.Bool // Config.Discover has supplied the devices

	mu       sync.Mutex
	assigned map[string][]string // device names by container; the content of the file
	released chan struct{}       // closed and replaced whenever devices become free
}

var (
	_ isolation.Isolator  = (*Isolator)(nil)
	_ isolation.Recoverer = (*Isolator)(nil)
	_ isolation.Updater   = (*Isolator)(nil)
)

// New returns a GPU isolator.
func New(cfg Config) (*Isolator, error) {
	cfg = plain.Clone(cfg)
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Dir == "" {
		return nil, errors.New("gpu: config: Dir is empty (allowed: an absolute path)")
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("gpu: %w", err)
	}
	if len(cfg.Devices) > 0 {
		cfg.Discover = nil
	}
	cfg.SharesPerDevice = cmp.Or(cfg.SharesPerDevice, DefaultSharesPerDevice)
	return &Isolator{cfg: cfg, created: time.Now(), assigned: map[string][]string{}, released: make(chan struct{})}, nil
}

// Name implements isolation.Isolator.
func (*Isolator) Name() string { return "gpu" }

func count(rs resource.Resources) int { return int(rs.GPUs() / 1000) }

// Recover keeps the assignments of the running containers and frees the others.
func (i *Isolator) Recover(_ context.Context, running []isolation.Recovered) error {
	var stored map[string][]string
	b, err := os.ReadFile(i.path())
	if err == nil {
		err = json.Unmarshal(b, &stored)
	}
	kept := map[string][]string{}
	for _, r := range running {
		// A spec that could not be read has no sandbox, and may have GPUs.
		if err != nil && !errors.Is(err, fs.ErrNotExist) && (r.Spec.Resources.HasGPU() || r.Spec.Sandbox == "") {
			return fmt.Errorf("%s cannot be read, so the GPUs of running tasks are unknown; end those tasks, or remove the file: %w", i.path(), err)
		}
		if devices := stored[r.Spec.Container]; len(devices) > 0 {
			if err := i.checkDivision(devices); err != nil {
				return err
			}
			kept[r.Spec.Container] = devices
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.assigned = kept
	return nil
}

// Prepare assigns the container's GPUs and adds them to the plan.
func (i *Isolator) Prepare(ctx context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	want := count(spec.Resources)
	if shares := spec.Resources.Scalar(resource.GPUShares); shares > resource.Units(1) || shares > 0 && want > 0 {
		return offer.Refuse(offer.ReasonUnsupported, "gpu_shares: the container has more than one, or gpus too (allowed: one share)")
	}
	if !spec.Resources.HasGPU() {
		exposed := spec.Image == nil && i.cfg.Confined != nil && !i.cfg.Confined()
		if exposed && !i.onlyCounts() {
			plan.Setenv("CUDA_VISIBLE_DEVICES", "") // or CUDA would use another task's device
		}
		return nil
	}
	hidden := spec.Image != nil || i.confined()
	if found, err := i.awaitDiscovery(ctx, hidden); !found {
		return err
	}
	assigned, err := i.await(ctx, spec.Container, want)
	if err != nil {
		return err
	}
	devices := devicesOf(assigned)
	edits, err := i.cfg.Resolve(devices)
	if err != nil {
		return err
	}
	plan.Devices = append(plan.Devices, edits.Nodes...)
	if spec.Image != nil {
		edits.Mounts = slices.Concat(edits.Mounts, edits.ImageMounts)
		setTritonPath(plan, edits.Mounts)
	}
	for _, m := range edits.Mounts {
		if spec.Image != nil || m.Source != m.Target { // without an image, the host's files are in place
			m.Field = "the GPU driver's " + m.Target
			plan.Mounts = append(plan.Mounts, m)
		}
	}
	for _, e := range edits.Environment {
		name, value, _ := strings.Cut(e, "=")
		plan.Setenv(name, value)
	}
	selected := slices.ContainsFunc(edits.Environment, func(e string) bool { return strings.HasPrefix(e, "CUDA_VISIBLE_DEVICES=") })
	if !selected || hidden && indexesCanReplace(plan.Getenv("CUDA_VISIBLE_DEVICES")) {
		setCUDAIndexes(plan, devices, hidden)
	}
	plan.Setenv("MEROS_GPUS", strings.Join(devices, ","))
	return nil
}

func (i *Isolator) confined() bool { return i.cfg.Confined != nil && i.cfg.Confined() }

// setTritonPath says where libcuda is, unless the task does. Triton would otherwise ask the image's
// linker cache, which does not list mounted libraries.
func setTritonPath(plan *isolation.Plan, mounts []isolation.Mount) {
	const variable = "TRITON_LIBCUDA_PATH"
	for _, m := range mounts {
		dir, isCUDA := strings.CutSuffix(m.Target, "/libcuda.so.1")
		if isCUDA && plan.Getenv(variable) == "" && !isELF32(m.Source) {
			plan.Setenv(variable, dir)
		}
	}
}

// isELF32 recognizes the 32-bit libraries that a driver may install beside the others.
func isELF32(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	var magic [5]byte
	_, err = f.ReadAt(magic[:], 0)
	return err == nil && string(magic[:]) == "\x7fELF\x01"
}

// indexesCanReplace reports whether a list has UUIDs for which indexes would do. Programs such as
// vLLM read the entries as numbers, but only a UUID chooses among several MIG partitions.
func indexesCanReplace(list string) bool {
	if strings.Contains(list, "MIG-") {
		return !strings.Contains(list, ",")
	}
	return strings.HasPrefix(list, "GPU-")
}

// setCUDAIndexes selects devices by number. CUDA counts only the GPUs that it can open, so a
// confined container's begin at 0. Otherwise the index is that in the device's name.
func setCUDAIndexes(plan *isolation.Plan, devices []string, confined bool) {
	indexes := make([]string, len(devices))
	for n, name := range devices {
		indexes[n] = name[strings.LastIndex(name, "=")+1:]
		if confined {
			indexes[n] = strconv.Itoa(n)
		} else if _, err := strconv.Atoi(indexes[n]); err != nil {
			return
		}
	}
	plan.Setenv("CUDA_DEVICE_ORDER", "PCI_BUS_ID") // as nvidia-smi counts; the default is fastest first
	plan.Setenv("CUDA_VISIBLE_DEVICES", strings.Join(indexes, ","))
}

// await assigns so many whole devices, or one share if want is zero.
func (i *Isolator) await(ctx context.Context, container string, want int) ([]string, error) {
	whole, shared := i.split()
	refusal := offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("gpus: needs %d, but too few of the slave's %d devices are free", want, len(whole)))
	if want == 0 {
		refusal.Message = fmt.Sprintf("gpu_shares: none is free on the slave's %d shared devices", len(shared))
	}
	if want > len(whole) {
		return nil, offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("gpus: is %d (allowed: at most the slave's %d devices)", want, len(whole)))
	}
	ctx, cancel := context.WithTimeoutCause(ctx, releaseTimeout, refusal)
	defer cancel()
	for {
		devices, released, err := i.assign(container, want)
		if released == nil {
			return devices, err
		}
		select {
		case <-released:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// assign returns the container's devices, or a channel to wait on if too few are free.
func (i *Isolator) assign(container string, want int) ([]string, <-chan struct{}, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if devices := i.assigned[container]; devices != nil { // by the slave's previous run
		return devices, nil, nil
	}
	picked := i.pick(want)
	if picked == nil {
		return nil, i.released, nil
	}
	i.assigned[container] = picked
	if err := i.save(); err != nil {
		delete(i.assigned, container)
		return nil, nil, fmt.Errorf("record the GPUs: %w", err)
	}
	return picked, nil, nil
}

func (i *Isolator) path() string { return filepath.Join(i.cfg.Dir, "assignments.json") }

// save replaces the file atomically. The rename need not survive a crash of the machine, because no
// task does. The lock is held.
func (i *Isolator) save() error {
	return osfile.Replace(i.path(), osfile.ReplaceOptions{Flush: osfile.FlushContent}, func(f *os.File) error {
		return json.NewEncoder(f).Encode(i.assigned)
	})
}

// Attach implements isolation.Isolator; the plan has everything.
func (*Isolator) Attach(context.Context, string, int) error { return nil }

// Update refuses more GPUs than a running container started with.
func (i *Isolator) Update(_ context.Context, container string, rs resource.Resources, _ []offer.Limit) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	has, shares := len(i.assigned[container]), 0
	if has == 1 && strings.Contains(i.assigned[container][0], shareMark) {
		has, shares = 0, 1
	}
	if rs.Scalar(resource.GPUShares) > resource.Units(int64(shares)) && !i.onlyCounts() {
		return offer.Refuse(offer.ReasonUnsupported, fmt.Sprintf("gpu_shares: a running executor keeps the %d that it started with", shares))
	}
	if count(rs) > has && !i.onlyCounts() {
		return offer.Refuse(offer.ReasonUnsupported, fmt.Sprintf("gpus: is %d, but a running executor keeps the %d that it started with", count(rs), has))
	}
	return nil
}

// Cleanup frees the container's GPUs. It writes nothing, so it works on a full disk: Recover ignores
// the entries of containers that have ended.
func (i *Isolator) Cleanup(_ context.Context, container string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.assigned[container] != nil {
		delete(i.assigned, container)
		close(i.released)
		i.released = make(chan struct{})
	}
	return nil
}
