package console

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/lazy"
)

// scheduleWords says an ISO 8601 repeating interval or a crontab expression in words. It returns ""
// for a form that would not get clearer; the page then shows only the expression.
func scheduleWords(schedule, zone string) string {
	if parts := repeatingInterval().FindStringSubmatch(schedule); parts != nil {
		return capital(intervalWords(parts[1], parts[2], parts[3], zone))
	}
	return capital(crontabWords(schedule, cmp.Or(zone, "UTC")))
}

// missingZone returns a schedule's time zone, unless scheduleWords names it. An interval without a zone
// has none: its start has an offset.
func missingZone(schedule, zone string) string {
	if !repeatingInterval().MatchString(schedule) {
		zone = cmp.Or(zone, "UTC")
	}
	if strings.Contains(scheduleWords(schedule, zone), zone) {
		return ""
	}
	return zone
}

var (
	repeatingInterval = lazy.Regexp(`^R(\d{0,9})/([^/]*)/([^/]+)$`)
	isoPeriod         = lazy.Regexp(`^P(?:(\d{1,9})Y)?(?:(\d{1,9})M)?(?:(\d{1,9})W)?(?:(\d{1,9})D)?(?:T(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,9})S)?)?$`)
)

// A period has a number for each of periodUnits.
type period [7]int

var periodUnits = [...]string{"year", "month", "week", "day", "hour", "minute", "second"}

func periodOf(d time.Duration) period {
	s := int(d / time.Second)
	return period{3: s / 86400, 4: s / 3600 % 24, 5: s / 60 % 60, 6: s % 60}
}

func every(p period) string {
	var parts []string
	for i, n := range p {
		if n != 0 {
			parts = append(parts, plural(n, periodUnits[i]))
		}
	}
	switch len(parts) {
	case 0:
		return ""
	case 1:
		return "every " + strings.TrimPrefix(parts[0], "1 ")
	}
	return "every " + enumerate(parts)
}

// intervalWords takes the repeats as Chronos reports them, which is without the runs that are past.
func intervalWords(repeats, start, length, zone string) string {
	times, _ := strconv.Atoi(repeats) // zero if absent
	switch {
	case repeats != "" && times == 0:
		return "no runs left"
	case times == 1:
		return "one run left"
	}
	var p period
	for i, digits := range isoPeriod().FindStringSubmatch(length) {
		if i > 0 {
			p[i-1], _ = strconv.Atoi(digits) // zero if absent
		}
	}
	words := every(p)
	if words == "" {
		return ""
	}
	// Chronos reads the start's clock time in the job's zone, and whole days keep that time.
	if at, err := time.Parse(time.RFC3339, start); err == nil && p[4]+p[5]+p[6] == 0 {
		if p == (period{2: 1}) || p == (period{3: 7}) {
			words = "every " + at.Weekday().String()
		}
		words += " at " + at.Format("15:04") + " " + cmp.Or(zone, strings.TrimSuffix("UTC"+at.Format("Z07:00"), "Z"))
	}
	if times > 1 {
		words += ", " + plural(times, "run") + " left"
	}
	return words
}

var crontabNames = map[string]string{"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *"}

func crontabWords(text, zone string) string {
	text = strings.ToLower(strings.TrimSpace(text))
	fields := strings.Fields(cmp.Or(crontabNames[text], text))
	if len(fields) != 5 {
		return ""
	}
	days, ok := dayWords(fields[2], fields[3], fields[4])
	minutes, hours := cronValues(fields[0], 0, 59, nil), cronValues(fields[1], 0, 23, nil)
	if !ok || minutes == nil || hours == nil {
		return ""
	}
	if len(minutes)*len(hours) <= 3 {
		var clocks []string
		for _, h := range hours {
			for _, m := range minutes {
				clocks = append(clocks, fmt.Sprintf("%02d:%02d", h, m))
			}
		}
		return cmp.Or(days, "every day") + " at " + enumerate(clocks) + " " + zone
	}
	var words string
	first, last := hours[0], hours[len(hours)-1]
	switch minuteStep, hourStep := cronStep(minutes, 60), cronStep(hours, 24); {
	case len(minutes) == 1 && hourStep > 0:
		if words = every(period{4: hourStep}); minutes[0] > 0 {
			words += " at minute " + strconv.Itoa(minutes[0])
		}
	case minuteStep > 0 && hourStep == 1:
		words = every(period{5: minuteStep})
	case last-first+1 == len(hours) && (minuteStep > 0 || len(minutes) == 1):
		if words = "every hour"; len(minutes) > 1 {
			words = every(period{5: minuteStep})
		}
		words += fmt.Sprintf(" from %02d:%02d to %02d:%02d %s", first, minutes[0], last, minutes[len(minutes)-1], zone)
	default:
		return ""
	}
	return strings.TrimSuffix(words+", "+days, ", ")
}

var (
	weekdays = []string{"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"}
	months   = []string{1: "January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December"}
)

// dayWords returns "" for every day. It gives up if both kinds of day are restricted.
func dayWords(ofMonth, month, ofWeek string) (words string, ok bool) {
	dates, inMonths, onDays := cronValues(ofMonth, 1, 31, nil), cronValues(month, 1, 12, months), cronValues(ofWeek, 0, 7, weekdays)
	if dates == nil || inMonths == nil || onDays == nil || ofMonth != "*" && ofWeek != "*" {
		return "", false
	}
	which := runs(inMonths, func(n int) string { return months[n] })
	switch {
	case ofMonth != "*":
		if words = "on day "; len(dates) > 1 {
			words = "on days "
		}
		if month == "*" {
			which = "each month"
		}
		return words + runs(dates, strconv.Itoa) + " of " + which, len(dates) <= 4 || dates[len(dates)-1]-dates[0] < len(dates)
	case ofWeek != "*":
		if onDays[0] == 0 { // Sunday has two numbers
			onDays = slices.Compact(append(onDays[1:], 7))
		}
		words = "every " + runs(onDays, func(n int) string { return weekdays[n] })
	}
	if month != "*" {
		words = cmp.Or(words, "every day") + " in " + which
	}
	return words, true
}

// cronValues returns the sorted values of a crontab field, or nil if it has more than numbers, names,
// ranges and steps.
func cronValues(field string, least, most int, names []string) (values []int) {
	number := func(text string) int {
		if n, err := strconv.ParseUint(text, 10, 8); err == nil {
			return int(n)
		}
		return slices.IndexFunc(names, func(name string) bool { return name != "" && strings.EqualFold(name[:3], text) })
	}
	for item := range strings.SplitSeq(field, ",") {
		span, stepText, stepped := strings.Cut(item, "/")
		fromText, toText, ranged := strings.Cut(span, "-")
		from, to, step := number(fromText), number(toText), 1
		switch {
		case span == "*":
			from, to = least, most
		case !ranged && stepped:
			return nil
		case !ranged:
			to = from
		}
		if stepped {
			step, _ = strconv.Atoi(stepText) // zero if malformed
		}
		if from < least || to < from || to > most || step < 1 || step > most {
			return nil
		}
		for n := from; n <= to; n += step {
			values = append(values, n)
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// cronStep returns the distance between values that divide a cycle evenly from 0, or else 0.
func cronStep(values []int, cycle int) int {
	step := cycle / len(values)
	for i, n := range values {
		if n != i*step || cycle%len(values) != 0 {
			return 0
		}
	}
	return step
}

// runs enumerates sorted values, and shortens three or more in a row to "first to last".
func runs(values []int, name func(int) string) string {
	var parts []string
	for len(values) > 0 {
		n := 1
		for n < len(values) && values[n] == values[0]+n {
			n++
		}
		if n < 3 {
			parts, values = append(parts, name(values[0])), values[1:]
		} else {
			parts, values = append(parts, name(values[0])+" to "+name(values[n-1])), values[n:]
		}
	}
	return enumerate(parts)
}

// enumerate writes words as in "a, b and c".
func enumerate(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}
