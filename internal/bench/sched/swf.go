package sched

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/textfile"
)

// Limits of the parsers.
const (
	maxRecords = 10_000_000
	maxLine    = 1 << 16
	maxSeconds = 1e9 // about 30 years
	maxCPUs    = 1 << 24
)

// A Job is a parallel job: CPUs tasks of one cpu that start together.
type Job struct {
	Submit, Run time.Duration
	CPUs        int
	Limit       time.Duration // as its user asked; zero if unknown
	User        int           // zero if unknown
}

// limit is the job's time limit: its user's, but at least margin above its run time.
func (j *Job) limit(margin time.Duration) time.Duration { return max(j.Limit, j.Run+margin) }

// ParseSWF reads a trace in the Standard Workload Format and returns its jobs in order of
// submission. It reads field 2 (submit time), field 4 (run time) and field 5 (allocated
// processors), or field 8 (requested processors) where field 5 is unknown, and fields 9 (requested
// time) and 12 (user) where they are known. It skips jobs that never ran:
// those with an unknown (negative) time or without processors.
func ParseSWF(in io.Reader) ([]Job, error) {
	var jobs []Job
	lines := bufio.NewScanner(textfile.NewReader(in))
	lines.Buffer(nil, maxLine)
	n := 1
	for ; lines.Scan(); n++ {
		text, _, _ := strings.Cut(lines.Text(), ";")
		fields := strings.Fields(text)
		if len(fields) == 0 {
			continue
		}
		job, ran, err := parseJob(fields)
		switch {
		case err != nil:
			return nil, fmt.Errorf("line %d: %w", n, err)
		case len(jobs) == maxRecords:
			return nil, fmt.Errorf("line %d: too many jobs (allowed: at most %d)", n, maxRecords)
		case ran:
			jobs = append(jobs, job)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("line %d: %w (allowed: lines of at most %d bytes)", n, err, maxLine)
	}
	slices.SortStableFunc(jobs, func(a, b Job) int { return cmp.Compare(a.Submit, b.Submit) })
	return jobs, nil
}

func parseJob(fields []string) (job Job, ran bool, err error) {
	if len(fields) < 5 {
		return job, false, fmt.Errorf("%d fields (allowed: at least 5)", len(fields))
	}
	field := func(number int, name string, most float64) float64 {
		v, bad := parseNumber(fmt.Sprintf("field %d (%s)", number, name), fields[number-1], -1, most)
		err = cmp.Or(err, bad)
		return v
	}
	submit, run := field(2, "submit time", maxSeconds), field(4, "run time", maxSeconds)
	cpus := field(5, "processors", maxCPUs)
	if cpus <= 0 && len(fields) >= 8 {
		cpus = field(8, "requested processors", maxCPUs)
	}
	job = Job{Submit: seconds(submit), Run: seconds(run), CPUs: int(math.Ceil(cpus))}
	if len(fields) >= 12 {
		job.Limit, job.User = seconds(max(0, field(9, "requested time", maxSeconds))), int(max(0, field(12, "user", maxCPUs)))
	}
	return job, submit >= 0 && run >= 0 && cpus > 0, err
}

func parseNumber(name, text string, least, most float64) (float64, error) {
	v, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || !(v >= least && v <= most) {
		return 0, fmt.Errorf("%s is %.40q (allowed: a number from %.0f to %.0f)", name, text, least, most)
	}
	return v, nil
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// GenerateJobs draws n jobs for ClusterCPUs processors, with times like those of a trace. A quarter
// of the jobs are serial, and the others' sizes are powers of two. Run times are log-uniform from
// 10 s to 6 h. Arrivals are a Poisson process that offers 90 % of the cluster's capacity.
func GenerateJobs(seed uint64, n int) []Job {
	random := rand.New(rand.NewPCG(seed, 0x737766))
	jobs := make([]Job, n)
	work := 0.0
	for i := range jobs {
		j := &jobs[i]
		j.CPUs = 1
		if random.IntN(4) > 0 {
			j.CPUs = 2 << min(random.IntN(10), random.IntN(8))
		}
		j.Run = seconds(math.Round(10 * math.Pow(6*3600/10, random.Float64())))
		work += j.Run.Seconds() * float64(j.CPUs)
	}
	gap, at := work/(0.9*ClusterCPUs)/float64(n), 0.0
	for i := range jobs {
		jobs[i].Submit = seconds(math.Round(at))
		at += gap * random.ExpFloat64()
	}
	return jobs
}

// Window returns n jobs, skipping the first from. The first is submitted at time zero, and all
// times are divided by Speedup.
func Window(jobs []Job, from, n int) ([]Job, error) {
	if from < 0 || n < 1 || n > len(jobs)-from {
		return nil, fmt.Errorf("%d jobs after the first %d are wanted, but the trace has %d", n, from, len(jobs))
	}
	window := slices.Clone(jobs[from : from+n])
	for i := range window {
		j := &window[i]
		if j.CPUs > ClusterCPUs {
			return nil, fmt.Errorf("job %d has %d processors (allowed: at most %d)", from+i+1, j.CPUs, ClusterCPUs)
		}
		j.Submit, j.Run, j.Limit = (j.Submit-jobs[from].Submit)/Speedup, j.Run/Speedup, j.Limit/Speedup
	}
	return window, nil
}
