package sched

import (
	"bufio"
	"compress/gzip"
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

// SampleEvery is the time between two samples of a Use.
const SampleEvery = 5 * time.Minute

// A Use is what one owner uses over time, in any unit.
type Use struct{ CPU, Mem []float64 }

// ParseUse reads a table, which may be compressed with gzip. A line has a job, "cpu" or "mem", a word that is
// ignored, and the samples.
func ParseUse(in io.Reader) (all []Use, err error) {
	buffered := bufio.NewReader(in)
	if in = buffered; hasPrefix(buffered, "\x1f\x8b") {
		if in, err = gzip.NewReader(buffered); err != nil {
			return nil, err
		}
	}
	limited := &io.LimitedReader{R: in, N: maxTable + 1}
	lines := bufio.NewScanner(textfile.NewReader(limited))
	lines.Buffer(nil, 1<<24)
	index := map[string]int{}
	for n := 1; lines.Scan(); n++ {
		words := strings.Fields(lines.Text())
		if len(words) == 0 {
			continue
		}
		if _, known := index[words[0]]; !known {
			index[words[0]] = len(all)
			all = append(all, Use{})
		}
		if err := all[index[words[0]]].read(words); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
	}
	switch {
	case lines.Err() != nil:
		return nil, lines.Err()
	case limited.N == 0:
		return nil, fmt.Errorf("the file is too large (allowed: at most %d bytes)", maxTable)
	case len(all) == 0 || slices.ContainsFunc(all, func(u Use) bool { return len(u.CPU) == 0 || len(u.Mem) == 0 }):
		return nil, errors.New("some job lacks a line (required: at least one job, and cpu and mem for each)")
	}
	return all, nil
}

func hasPrefix(r *bufio.Reader, prefix string) bool {
	start, _ := r.Peek(len(prefix))
	return string(start) == prefix
}

func (u *Use) read(words []string) (err error) {
	if len(words) < 4 {
		return fmt.Errorf("has %d words (required: a job, cpu or mem, one more word, and samples)", len(words))
	}
	series := map[string]*[]float64{"cpu": &u.CPU, "mem": &u.Mem}[strings.ToLower(words[1])]
	if series == nil {
		return fmt.Errorf("the resource is %.40q (allowed: cpu, mem)", words[1])
	}
	*series = make([]float64, len(words)-3)
	for i := 0; i < len(*series) && err == nil; i++ {
		(*series)[i], err = parseNumber("sample", words[3+i], 0, maxAmount)
	}
	return err
}

// GenerateUse draws ten days for each of n owners: a daily wave, slow noise, and a burst every other day.
// Memory follows them less than cpu does.
func GenerateUse(seed uint64, n int) []Use {
	const perDay = int(24 * time.Hour / SampleEvery)
	random := rand.New(rand.NewPCG(seed, 0x757365))
	all := make([]Use, n)
	for i := range all {
		phase, noise, burst := random.Float64(), 0.0, 0.0
		for k := range 10 * perDay {
			noise = 0.9*noise + 0.04*random.NormFloat64()
			burst *= 0.7
			if random.IntN(2*perDay) == 0 {
				burst = random.Float64()
			}
			change := 0.25*math.Sin(2*math.Pi*(phase+float64(k)/float64(perDay))) + noise
			all[i].CPU = append(all[i].CPU, max(1+change+burst, 0))
			all[i].Mem = append(all[i].Mem, 1+change/4+burst)
		}
	}
	return all
}

// ofRequest returns a series as shares of a request of which its 95th percentile leaves so much unused, and
// which is never below its peak.
func ofRequest(series []float64, unused float64) []float64 {
	sorted := slices.Sorted(slices.Values(series))
	request := max(sorted[len(sorted)*95/100]/(1-unused), sorted[len(sorted)-1], 1e-9)
	shares := make([]float64, len(series))
	for i, x := range series {
		shares[i] = x / request
	}
	return shares
}
