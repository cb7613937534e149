package sched

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/textfile"
)

// A Size is what a machine has or a pod needs. GPUs are whole.
type Size struct{ MilliCPUs, MemMiB, GPUs int64 }

func (s Size) holds(o Size) bool {
	return s.MilliCPUs >= o.MilliCPUs && s.MemMiB >= o.MemMiB && s.GPUs >= o.GPUs
}

// A Class is a service class. Its value is its priority.
type Class int

// The classes, from the lowest priority to the highest.
const (
	BestEffort Class = iota
	Burstable
	LatencySensitive
	Guaranteed
	Classes // their number
)

var classNames = [Classes]string{"be", "burstable", "ls", "guaranteed"}

// String returns the name that the trace uses, in lower case.
func (c Class) String() string { return classNames[c] }

// A Pod is one task of a GPU cluster.
type Pod struct {
	Size
	Class       Class
	Submit, Run time.Duration
}

// maxTable bounds a CSV file in bytes, and maxAmount the amounts in it.
const (
	maxTable  = 1 << 28
	maxAmount = 1e9
)

// A row is one record of a CSV file. It keeps the first error of its accessors.
type row struct {
	columns map[string]int
	fields  []string
	err     error
}

func (r *row) text(column string) string { return strings.TrimSpace(r.fields[r.columns[column]]) }

func (r *row) number(column string, least, most float64) float64 {
	v, err := parseNumber(column, r.text(column), least, most)
	r.err = cmp.Or(r.err, err)
	return v
}

func (r *row) size(gpuColumn string) Size {
	amount := func(column string, least float64) int64 { return int64(math.Ceil(r.number(column, least, maxAmount))) }
	return Size{amount("cpu_milli", 1), amount("memory_mib", 0), amount(gpuColumn, 0)}
}

// readTable calls each for every record of a CSV file whose header has the given columns.
func readTable(in io.Reader, columns []string, each func(*row)) error {
	limited := &io.LimitedReader{R: in, N: maxTable + 1}
	table := csv.NewReader(textfile.NewReader(limited))
	header, err := table.Read()
	if err != nil {
		return fmt.Errorf("read header: %w", err)
	}
	r := &row{columns: map[string]int{}}
	for _, name := range columns {
		r.columns[name] = slices.IndexFunc(header, func(h string) bool { return strings.EqualFold(strings.TrimSpace(h), name) })
		if r.columns[name] < 0 {
			return fmt.Errorf("the header has no column %s (required: %s)", name, strings.Join(columns, ", "))
		}
	}
	for {
		r.fields, err = table.Read()
		switch {
		case limited.N == 0:
			return fmt.Errorf("the file is too large (allowed: at most %d bytes)", maxTable)
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		if each(r); r.err != nil {
			line, _ := table.FieldPos(0)
			return fmt.Errorf("line %d: %w", line, r.err)
		}
	}
}

// ParseNodes reads the machine table of the Alibaba GPU trace (cluster-trace-gpu-v2023).
func ParseNodes(in io.Reader) (nodes []Size, err error) {
	err = readTable(in, []string{"cpu_milli", "memory_mib", "gpu"}, func(r *row) { nodes = append(nodes, r.size("gpu")) })
	return nodes, err
}

// ParsePods reads the task table of that trace and returns the pods in order of submission. A share
// of a GPU counts as a whole one. Pods that were never scheduled have no run time and are skipped.
func ParsePods(in io.Reader) (pods []Pod, err error) {
	columns := []string{"cpu_milli", "memory_mib", "num_gpu", "qos", "creation_time", "deletion_time", "scheduled_time"}
	err = readTable(in, columns, func(r *row) {
		if r.text("scheduled_time") == "" {
			return
		}
		p := Pod{Size: r.size("num_gpu"), Submit: seconds(r.number("creation_time", 0, maxSeconds))}
		scheduled := r.number("scheduled_time", 0, maxSeconds)
		p.Run = seconds(r.number("deletion_time", scheduled, maxSeconds) - scheduled)
		p.Class = Class(slices.Index(classNames[:], strings.ToLower(r.text("qos"))))
		if p.Class < 0 {
			r.err = fmt.Errorf("qos is %.40q (allowed: %s)", r.text("qos"), strings.Join(classNames[:], ", "))
		}
		pods = append(pods, p)
	})
	slices.SortStableFunc(pods, func(a, b Pod) int { return cmp.Compare(a.Submit, b.Submit) })
	return pods, err
}

// PickNodes returns n of the machines that have GPUs, evenly spaced by their number of GPUs, so that
// the sample has about the mix of the whole cluster.
func PickNodes(nodes []Size, n int) ([]Size, error) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(s Size) bool { return s.GPUs == 0 })
	if n < 1 || n > len(nodes) {
		return nil, fmt.Errorf("%d machines are wanted, but the table has %d with GPUs", n, len(nodes))
	}
	slices.SortStableFunc(nodes, func(a, b Size) int { return cmp.Compare(a.GPUs, b.GPUs) })
	picked := make([]Size, n)
	for i := range picked {
		picked[i] = nodes[(2*i+1)*len(nodes)/(2*n)]
	}
	return picked, nil
}

// GenerateNodes returns n machines with 8 and 2 GPUs in turn.
func GenerateNodes(n int) []Size {
	nodes := make([]Size, n)
	for i := range nodes {
		nodes[i] = Size{MilliCPUs: 96_000, MemMiB: 393_216, GPUs: []int64{8, 2}[i%2]}
	}
	return nodes
}

// GeneratePods draws n pods that together ask for all GPUs of the nodes. Half are best effort and
// half latency sensitive, one in twenty needs four GPUs, and run times are log-uniform from one
// minute to five hours.
func GeneratePods(seed uint64, n int, nodes []Size) []Pod {
	random := rand.New(rand.NewPCG(seed, 0x706f64))
	pods := make([]Pod, n)
	work := 0.0
	for i := range pods {
		p := &pods[i]
		p.Size = Size{MilliCPUs: 4000 + 1000*random.Int64N(8), MemMiB: 16_384, GPUs: 1}
		if random.IntN(20) == 0 {
			p.GPUs = 4
		}
		p.Class = []Class{BestEffort, LatencySensitive}[random.IntN(2)]
		p.Run = seconds(math.Round(60 * math.Pow(300, random.Float64())))
		work += p.Run.Seconds() * float64(p.GPUs)
	}
	gap, at := work/float64(totalGPUs(nodes))/float64(n), 0.0
	for i := range pods {
		pods[i].Submit = seconds(math.Round(at))
		at += gap * random.ExpFloat64()
	}
	return pods
}

func totalGPUs(nodes []Size) (n int64) {
	for _, s := range nodes {
		n += s.GPUs
	}
	return n
}
