package jobclient

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/offer"
)

// The errors of this file say what is allowed, and the caller adds the field and the value.

var rangeSyntax = lazy.Regexp(`^(\d+)(?:-(\d+)(?::(\d+))?)?$`)

// ParseIndices reads an array such as "1-1000%50" or "7,3,10-20:2".
func ParseIndices(text string) (*core.Array, error) {
	const syntax = "must be indexes and ranges FIRST-LAST[:STEP] with commas, then perhaps %AT_ONCE, as in 1-1000%50 or 3,7,10-20"
	list, atOnce, limited := strings.Cut(strings.TrimSpace(text), "%")
	parallel, err := strconv.ParseUint(atOnce, 10, 31)
	switch {
	case limited && err != nil:
		return nil, errors.New(syntax)
	case limited && parallel == 0:
		return nil, errors.New("must let 1 or more members run at once; without % there is no limit")
	}
	var ranges []core.Array
	members := 0
	for item := range strings.SplitSeq(list, ",") {
		parts := rangeSyntax().FindStringSubmatch(strings.TrimSpace(item))
		if parts == nil {
			return nil, errors.New(syntax)
		}
		var n [3]int
		for i, digits := range []string{parts[1], cmp.Or(parts[2], parts[1]), cmp.Or(parts[3], "1")} {
			number, err := strconv.ParseInt(digits, 10, 32)
			if err != nil {
				return nil, errors.New("must have numbers of at most 2147483647")
			}
			n[i] = int(number)
		}
		r := core.Array{First: n[0], Last: n[1], Step: n[2]}
		switch {
		case r.Last < r.First:
			return nil, fmt.Errorf("must not end before it begins; write %d-%d", r.Last, r.First)
		case r.Step == 0:
			return nil, errors.New("must have a STEP of 1 or more")
		case (r.Last-r.First)/r.Step >= core.MaxArray-members:
			return nil, fmt.Errorf("must have at most %d members; submit several arrays", core.MaxArray)
		}
		ranges, members = append(ranges, r), members+r.Len()
	}
	a := &ranges[0]
	if len(ranges) > 1 {
		a = &core.Array{Indices: joinRanges(ranges)}
	}
	a.Parallel = int(parallel)
	return a, nil
}

// joinRanges writes the indexes of ranges, which may overlap, in ascending order.
func joinRanges(ranges []core.Array) string {
	var all []int
	for _, r := range ranges {
		for n := range r.Len() {
			all = append(all, r.First+n*r.Step)
		}
	}
	slices.Sort(all)
	var items []string
	for all = slices.Compact(all); len(all) > 0; {
		n := 1
		for n < len(all) && all[n]-all[n-1] == all[1]-all[0] {
			n++
		}
		switch {
		case n < 3:
			items, n = append(items, strconv.Itoa(all[0])), 1
		case all[1] == all[0]+1:
			items = append(items, fmt.Sprintf("%d-%d", all[0], all[n-1]))
		default:
			items = append(items, fmt.Sprintf("%d-%d:%d", all[0], all[n-1], all[1]-all[0]))
		}
		all = all[n:]
	}
	return strings.Join(items, ",")
}

var (
	daysSyntax  = lazy.Regexp(`^(\d{1,4}(?:\.\d+)?)d(\d.*)?$`)
	clockSyntax = lazy.Regexp(`^(?:(\d{1,5})-)?(\d{1,8})(?::(\d{1,8}))?(?::(\d{1,8}))?$`)
)

// ParseTime reads a time limit: with units as in "90m" and "1d12h", or as Slurm's "H:MM:SS",
// "M:SS" and "D-H[:MM[:SS]]". A bare number other than 0 is refused, since its unit is a guess.
func ParseTime(text string) (time.Duration, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	bad := errors.New("must be a time such as 90s, 2h30m, 2d, 2:00:00 (hours:minutes:seconds) or 1-12:00:00 (with days)")
	var days string
	if parts := daysSyntax().FindStringSubmatch(text); parts != nil {
		days, text = parts[1], cmp.Or(parts[2], "0")
	} else if parts := clockSyntax().FindStringSubmatch(text); parts != nil && parts[1]+parts[3] != "" {
		days, text = parts[1], parts[2]+"h"+cmp.Or(parts[3], "0")+"m"+cmp.Or(parts[4], "0")+"s"
		if days == "" && parts[4] == "" {
			text = parts[2] + "m" + parts[3] + "s"
		}
	}
	d, err := time.ParseDuration(text)
	hours, _ := time.ParseDuration(cmp.Or(days, "0") + "h") // the patterns have checked it
	if err != nil || d < 0 || d > offer.MaxDemandTime-24*hours {
		return 0, bad
	}
	return d + 24*hours, nil
}

// ParseSignal reads USR1, sigusr1 or 10.
func ParseSignal(text string) (number int, err error) {
	number, ok := offer.ParseSignal(text)
	if !ok {
		return 0, fmt.Errorf("must name a signal such as USR1, or have a number from 1 to %d", offer.MaxSignal)
	}
	return number, nil
}

// localVariables describe the submitter's process, session or machine, or would be wrong in the job.
var localVariables = strings.Fields("_ SHLVL PWD OLDPWD TMPDIR HOSTNAME USER LOGNAME DISPLAY XAUTHORITY XDG_RUNTIME_DIR XDG_SESSION_ID " +
	"DBUS_SESSION_BUS_ADDRESS SSH_AUTH_SOCK SSH_CLIENT SSH_CONNECTION SSH_TTY CUDA_VISIBLE_DEVICES")

var tokenSyntax = lazy.Regexp(`(?i)meros_[0-9a-f]{16}_[0-9a-f]{32}`)

// Environment returns the entries of environ that a job may inherit, sorted. It leaves out those of
// Meros and Mesos, those that have a token of Meros in them, and what cannot be stored; withheld
// names the last two kinds.
func Environment(environ []string) (kept []offer.Variable, withheld []string) {
	for _, entry := range slices.Sorted(slices.Values(WithoutDefaultThreads(environ))) {
		name, value, _ := strings.Cut(entry, "=")
		switch upper := strings.ToUpper(name); {
		case name == "", strings.HasPrefix(upper, "MEROS_"), strings.HasPrefix(upper, "MESOS_"), slices.Contains(localVariables, name):
		case !utf8.ValidString(entry), tokenSyntax().MatchString(value):
			withheld = append(withheld, strings.ToValidUTF8(name, "?"))
		default:
			kept = append(kept, offer.Variable{Name: name, Value: value})
		}
	}
	return kept, withheld
}
