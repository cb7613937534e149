package owed

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// A field is one word of a line: key=value, or the key alone for true. Zero values are left out.
type field struct {
	key string
	ptr any
}

func (w *world) fields() []field {
	return []field{{"seed", &w.seed}, {"joined", &w.joined}, {"window", &w.window}, {"depth", &w.depth}, {"licenses", &w.licenses}}
}

func (s *slave) fields() []field {
	return []field{{"size", &s.size}, {"rack", &s.rack}, {"owner", &s.owner}, {"reserved", &s.reserved}}
}

func (r *role) fields() []field {
	return []field{{"name", &r.name}, {"weight", &r.weight}, {"guarantee", &r.guarantee}, {"limit", &r.limit}, {"preempt", &r.mode}, {"at", &r.at}}
}

func (k *work) fields() []field {
	return []field{{"role", &k.role}, {"at", &k.at}, {"count", &k.count}, {"size", &k.size}, {"gang", &k.gang}, {"service", &k.service},
		{"separate", &k.separate}, {"priority", &k.priority}, {"preempt", &k.preempt}, {"rack", &k.rack}, {"unique", &k.unique},
		{"together", &k.together}, {"budget", &k.budget}, {"runs", &k.runs}, {"limited", &k.limited}, {"grace", &k.grace},
		{"patient", &k.patient}}
}

var (
	kindNames = []string{"cpus", "mem", "gpus"}
	modeNames = map[offer.PreemptMode]string{offer.PreemptGuarantee: "guarantee", offer.PreemptShare: "share"}
)

func (v vec) String() string {
	var parts []string
	for k, n := range v {
		if n != 0 {
			parts = append(parts, fmt.Sprint(kindNames[k], ":", n))
		}
	}
	return strings.Join(parts, ",")
}

// text returns "" for a zero value.
func (f field) text() string {
	var value string
	switch p := f.ptr.(type) {
	case *bool:
		if *p {
			return f.key
		}
	case *string:
		value = *p
	case *int:
		value = strconv.Itoa(*p)
	case *uint64:
		value = strconv.FormatUint(*p, 10)
	case *time.Duration:
		value = p.String()
	case *vec:
		value = p.String()
	case *offer.PreemptMode:
		value = modeNames[*p]
	}
	if value == "" || value == "0" || value == "0s" {
		return ""
	}
	return f.key + "=" + value
}

func (f field) set(value string) (err error) {
	switch p := f.ptr.(type) {
	case *bool:
		*p = true
	case *string:
		*p = value
	case *int:
		*p, err = strconv.Atoi(value)
	case *uint64:
		*p, err = strconv.ParseUint(value, 10, 64)
	case *time.Duration:
		*p, err = time.ParseDuration(value)
	case *vec:
		*p, err = parseVec(value)
	case *offer.PreemptMode:
		for mode, name := range modeNames {
			if name == value {
				*p = mode
				return nil
			}
		}
		return fmt.Errorf("unknown mode %q (allowed: guarantee, share)", value)
	}
	return err
}

func parseVec(text string) (v vec, err error) {
	for part := range strings.SplitSeq(text, ",") {
		name, amount, _ := strings.Cut(part, ":")
		k := slices.Index(kindNames, name)
		if k < 0 {
			return v, fmt.Errorf("unknown resource %q (allowed: %v)", name, kindNames)
		}
		if v[k], err = strconv.Atoi(amount); err != nil {
			return v, err
		}
	}
	return v, nil
}

func formatLine(word string, fields []field) string {
	for _, f := range fields {
		if text := f.text(); text != "" {
			word += " " + text
		}
	}
	return word
}

// String returns the text that parseWorld reads. Comments give the names that failures use.
func (w *world) String() string {
	var b strings.Builder
	fmt.Fprintln(&b, formatLine("world", w.fields()))
	for i := range w.slaves {
		fmt.Fprintf(&b, "%s  # s%d\n", formatLine("slave", w.slaves[i].fields()), i+1)
	}
	for i := range w.roles {
		fmt.Fprintln(&b, formatLine("role", w.roles[i].fields()))
	}
	for i := range w.work {
		fmt.Fprintf(&b, "%s  # w%d\n", formatLine("work", w.work[i].fields()), i)
	}
	for _, at := range w.failovers {
		fmt.Fprintf(&b, "failover at=%v\n", at)
	}
	return b.String()
}

// grow appends a zero element to a list, and returns it.
func grow[T any](list *[]T) *T {
	*list = append(*list, *new(T))
	return &(*list)[len(*list)-1]
}

func parseWorld(text string) (*world, error) {
	w := &world{}
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 {
			if err := w.parseLine(words); err != nil {
				return nil, fmt.Errorf("line %d: %w", i+1, err)
			}
		}
	}

	if len(w.slaves) > maxSlaves || w.total()[cpus] > maxCPUs || len(newTree(w).names) > maxRoles {
		return nil, fmt.Errorf("the world is too large (allowed: %d slaves, %d cpus, %d roles)", maxSlaves, maxCPUs, maxRoles-1)
	}
	return w, nil
}

func (w *world) parseLine(words []string) error {
	var fields []field
	switch words[0] {
	case "world":
		fields = w.fields()
	case "slave":
		fields = grow(&w.slaves).fields()
	case "role":
		fields = grow(&w.roles).fields()
	case "work":
		fields = grow(&w.work).fields()
	case "failover":
		fields = []field{{"at", grow(&w.failovers)}}
	default:
		return fmt.Errorf("unknown word %q (allowed: world, slave, role, work, failover)", words[0])
	}

	for _, word := range words[1:] {
		key, value, _ := strings.Cut(word, "=")
		i := slices.IndexFunc(fields, func(f field) bool { return f.key == key })
		if i < 0 {
			return fmt.Errorf("%s has no field %q", words[0], key)
		}
		if err := fields[i].set(value); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

// A world that a failure prints must be the world that failed.
func FuzzWorldText(f *testing.F) {
	for seed := range uint64(20) {
		w := generate(seed)
		read, err := parseWorld(w.String())
		require.NoError(f, err)
		require.Equal(f, w, read)
		f.Add(w.String())
	}
	f.Fuzz(func(t *testing.T, text string) {
		w, err := parseWorld(text)
		if err != nil {
			return
		}
		again, err := parseWorld(w.String())
		require.NoError(t, err)
		require.Equal(t, w.String(), again.String())
	})
}
