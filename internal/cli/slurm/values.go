package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/offer"
)

// The errors of this file say what is allowed, and the caller adds the option and the value.

// atoi reads digits that a pattern has checked.
func atoi(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

// parseLimit reads a time limit, rounded up to minutes as in Slurm. Zero means none.
func parseLimit(text string) (time.Duration, error) {
	switch {
	case text == "-1" || strings.EqualFold(text, "unlimited") || strings.EqualFold(text, "infinite"):
		return 0, nil
	case !strings.ContainsAny(text, ":-"): // minutes, and so without a unit
		text += ":0"
	}
	d, err := jobclient.ParseTime(text)
	if err != nil {
		return 0, fmt.Errorf("must be MINUTES, M:S, H:M:S, D-H, D-H:M or D-H:M:S of at most %d days, or UNLIMITED", offer.MaxDemandTime/(24*time.Hour))
	}
	return (d + time.Minute - 1).Truncate(time.Minute), nil
}

// longTime writes a duration as sacct does, and shortTime as squeue does.
func longTime(d time.Duration) string {
	s := int64(max(d, 0) / time.Second)
	text := fmt.Sprintf("%02d:%02d:%02d", s/3600%24, s/60%60, s%60)
	if s >= 86400 {
		return fmt.Sprint(s/86400, "-", text)
	}
	return text
}

func shortTime(d time.Duration) string {
	if d < time.Second {
		return "0:00"
	}
	return strings.TrimPrefix(strings.TrimPrefix(longTime(d), "00:"), "0")
}

const dateLayout = "2006-01-02T15:04:05"

func dateOr(t time.Time, none string) string {
	if t.IsZero() {
		return none
	}
	return t.Local().Format(dateLayout)
}

var relativeSyntax = lazy.Regexp(`^now(?:([+-]\d{1,9})([a-z]*))?$`)

// parseDate reads a point in time. A time of day is the next one if ahead is set, and otherwise today's.
func parseDate(text string, now time.Time, ahead bool) (time.Time, error) {
	text = strings.ToLower(text)
	if m := relativeSyntax().FindStringSubmatch(text); m != nil {
		for name, seconds := range map[string]int64{"seconds": 1, "minutes": 60, "hours": 3600, "days": 86400, "weeks": 7 * 86400} {
			if strings.HasPrefix(name, cmp.Or(m[2], "s")) {
				return time.Unix(now.Unix()+int64(atoi(m[1]))*seconds, int64(now.Nanosecond())), nil
			}
		}
	}
	year, month, day := now.Date()
	if days, is := map[string]int{"today": 0, "tomorrow": 1}[text]; is {
		return time.Date(year, month, day+days, 0, 0, 0, 0, now.Location()), nil
	}
	text = cmp.Or(map[string]string{"midnight": "00:00", "noon": "12:00"}[text], strings.ToUpper(text))
	for _, layout := range []string{dateLayout, "2006-01-02T15:04", time.DateOnly, time.DateTime, time.TimeOnly, "15:04"} {
		t, err := time.ParseInLocation(layout, text, now.Location())
		if err != nil {
			continue
		}
		if !strings.HasPrefix(layout, "2006") {
			if t = time.Date(year, month, day, t.Hour(), t.Minute(), t.Second(), 0, now.Location()); ahead && t.Before(now) {
				t = t.AddDate(0, 0, 1)
			}
		}
		return t, nil
	}
	return time.Time{}, errors.New("must be YYYY-MM-DD[THH:MM[:SS]], HH:MM[:SS], today, tomorrow, midnight, noon, or as in now+90 and now-2hours")
}

var sizeSyntax = lazy.Regexp(`^(?i)(\d{1,9})(?:([kmgt])i?b?)?$`)

const maxMegabytes = 1 << 30

// parseSize returns megabytes, rounded up.
func parseSize(text string) (int, error) {
	m := sizeSyntax().FindStringSubmatch(text)
	if m != nil {
		shift := map[string]int{"k": 0, "": 10, "m": 10, "g": 20, "t": 30}[strings.ToLower(m[2])]
		if n := (int64(atoi(m[1]))<<shift + 1023) >> 10; n <= maxMegabytes {
			return int(n), nil
		}
	}
	return 0, errors.New("must be a whole number of MB, or have a unit K, M, G or T, as in 800 or 2G, up to 1024T")
}

func sizeText(mb int) string {
	for _, unit := range []string{"M", "G"} {
		if mb == 0 || mb%1024 != 0 {
			return strconv.Itoa(mb) + unit
		}
		mb /= 1024
	}
	return strconv.Itoa(mb) + "T"
}

// Slurm sends a signal to a job's steps, unless it is asked to signal the script. The launcher knows
// only the task's first process, which is the agent. A signal for the steps therefore travels as a
// real-time signal, with stepSignals added. SIGTERM stops the job, so it has a stand-in for the script.
const (
	sigKill, sigTerm, sigCont, sigStop = 9, 15, 18, 19

	stepSignals = 34
	scriptTerm  = stepSignals + sigKill
)

func parseSignal(text string) (int, error) {
	n, err := jobclient.ParseSignal(text)
	if err != nil || n > offer.MaxSignal-stepSignals {
		return 0, fmt.Errorf("must name a signal such as USR1, or have a number from 1 to %d", offer.MaxSignal-stepSignals)
	}
	return n, nil
}

// encodeSignal returns what makes the agent send a signal to the steps or to the script.
func encodeSignal(n int, script bool) offer.Signal {
	switch {
	case n == sigKill, script && (n == sigStop || n == sigCont): // the agent cannot pass these on
		return offer.Signal{Number: n, All: true}
	case !script:
		n += stepSignals
	case n == sigTerm:
		n = scriptTerm
	}
	return offer.Signal{Number: n}
}

// parseWarning reads [R][B]:SIGNAL[@SECONDS].
func parseWarning(text string) (*offer.TimeWarning, error) {
	flags, rest, found := strings.Cut(strings.ToUpper(text), ":")
	if !found {
		flags, rest = "", flags
	}
	name, before, timed := strings.Cut(rest, "@")
	if !timed {
		before = "60"
	}
	n, err := parseSignal(name)
	seconds, late := between(0, 65535)(before)
	if err != nil || late != nil || strings.Trim(flags, "RB") != "" {
		return nil, errors.New("must be [B:]SIGNAL[@SECONDS] with at most 65535 seconds, as in B:USR1@90")
	}
	return &offer.TimeWarning{Signal: encodeSignal(n, strings.Contains(flags, "B")), Before: time.Duration(max(seconds, 1)) * time.Second}, nil
}

// repeats writes numbers as in "4(x2),3".
func repeats(numbers []int) string {
	var items []string
	for len(numbers) > 0 {
		n, item := 1, strconv.Itoa(numbers[0])
		for n < len(numbers) && numbers[n] == numbers[0] {
			n++
		}
		if n > 1 {
			item += fmt.Sprintf("(x%d)", n)
		}
		items, numbers = append(items, item), numbers[n:]
	}
	return strings.Join(items, ",")
}

func sum(numbers []int) (total int) {
	for _, n := range numbers {
		total += n
	}
	return total
}
