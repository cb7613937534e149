package console

import (
	"fmt"
	"html/template"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/api/wording"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func templateFuncs() template.FuncMap {
	return template.FuncMap{
		"link": link, "clip": clipIsolated, "plainClip": clip, "count": count, "plural": plural, "amount": amount, "amounts": amounts, "size": size,
		"list": func(items ...any) []any { return items }, "quote": shellQuote, "cpus": cpus,
		"ago":   func(t time.Time) template.HTML { return timeElement(t, "") },
		"clock": func(t time.Time) template.HTML { return timeElement(t, ` class="clock"`) },
		"badge": func(tone, text string) template.HTML { return badge{tone, text}.HTML() },
		"icon":  icon, "causeFirst": wording.CauseFirst, "predicate": wording.Predicate,
		"labelSearch": labelSearch, "oneLine": oneLine, "contrast": contrast, "missingZone": missingZone,
	}
}

// The tones. Each has a colour and an icon of its own shape.
const (
	good = "good"
	warn = "warn"
	bad  = "bad"
	busy = "busy"
	idle = "idle"
)

// A badge is a state in a word or two.
type badge struct{ Tone, Text string }

// HTML is written here and not in a template because lists show many badges.
func (b badge) HTML() template.HTML {
	return template.HTML(`<span class="badge `+template.HTMLEscapeString(b.Tone)+`">`) + icon(b.Tone) +
		template.HTML(template.HTMLEscapeString(b.Text)+`</span>`)
}

func icon(name string) template.HTML {
	return template.HTML(`<svg class="icon" aria-hidden="true"><use href="#i-` + template.HTMLEscapeString(name) + `"/></svg>`)
}

// timeElement shows a time in UTC. The script rewrites it for the reader, so that a page does not
// change merely because time passes.
func timeElement(t time.Time, attributes string) template.HTML {
	if t.IsZero() {
		return "–"
	}
	t = t.UTC()
	return template.HTML(`<time` + attributes + ` datetime="` + t.Format(time.RFC3339) + `">` + t.Format("Jan 2 15:04:05") + ` UTC</time>`)
}

func stateBadge(state offer.State, unhealthy bool) badge {
	b := badge{bad, capital(strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(state.String(), "TASK_"), "_", " ")))}
	switch state {
	case offer.Running:
		b.Tone = good
		if unhealthy {
			b = badge{warn, "Unhealthy"}
		}
	case offer.Staging, offer.Starting, offer.Killing:
		b.Tone = busy
	case offer.Finished, offer.Killed:
		b.Tone = idle
	case offer.Unreachable, offer.Unknown:
		b.Tone = warn
	}
	return b
}

// slaveBadges returns a slave's states: trouble with its connection first, then what an operator has set.
func slaveBadges(s *mastercore.SlaveBrief) (all []badge) {
	switch s.State {
	case mastercore.SlaveGone:
		return []badge{{idle, "Gone"}}
	case mastercore.SlaveUnreachable, mastercore.SlaveDisconnected:
		all = append(all, badge{bad, capital(string(s.State))})
	case mastercore.SlaveRecovering:
		all = append(all, badge{warn, "Recovering"})
	}

	switch {
	case s.Drained:
		all = append(all, badge{idle, "Drained"})
	case s.Draining:
		all = append(all, badge{warn, "Draining"})
	case !s.Active:
		all = append(all, badge{idle, "Deactivated"})
	case len(all) == 0:
		all = append(all, badge{good, "Active"})
	}
	return all
}

// printable replaces control characters, invalid UTF-8 and the marks that reorder text. With those,
// a name could pass for another or turn its neighbours around.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= ' ' && r < 0x7f || r == '\n' || r == '\t':
			return r
		case r < ' ':
			return '␀' + r
		case unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r):
			return utf8.RuneError
		}
		return r
	}, text)
}

// clip shortens users' text to n characters, so that the size of a page has a bound.
func clip(n int, value any) string {
	text := fmt.Sprint(value)
	for i := range text {
		if n--; n < 0 {
			return text[:i] + "…"
		}
	}
	return text
}

// clipIsolated is clip for templates. It puts a value with right-to-left letters into an element of its
// own, or its numbers and signs would swap places with those around it. In an attribute, package template
// drops the tags. Elsewhere outside text, use plainClip.
func clipIsolated(n int, value any) any {
	text := clip(n, value)
	if !strings.ContainsFunc(text, isRightToLeft) {
		return text
	}
	return template.HTML("<bdi>" + template.HTMLEscapeString(text) + "</bdi>")
}

func isRightToLeft(r rune) bool {
	return r >= utf8.RuneSelf && unicode.In(r, unicode.Hebrew, unicode.Arabic, unicode.Syriac, unicode.Thaana, unicode.Nko, unicode.Adlam)
}

// oneLine marks the ends of a script's lines, which a table's cell would show as spaces.
func oneLine(text string) string { return strings.ReplaceAll(strings.TrimSpace(text), "\n", " ↵ ") }

// contrast clips two values to n characters each, so that both show where they begin to differ.
func contrast(n int, before, after string) [2]string {
	a, b := []rune(before), []rune(after)
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}

	if skip := same - n/3; skip > 0 && max(len(a), len(b)) > n {
		before, after = "…"+string(a[skip:]), "…"+string(b[skip:])
	}
	return [2]string{clip(n, before), clip(n, after)}
}

func capital(text string) string {
	if text == "" || text[0] < 'a' || text[0] > 'z' {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

func sentence(text string) string { return strings.TrimSuffix(capital(text), ".") + "." }

// count writes a number with thousands separators.
func count(n int) string {
	text := strconv.Itoa(n)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return count(n) + " " + noun + "s"
}

// decimal writes about three significant digits.
func decimal(f float64) string {
	switch {
	case f >= 100:
		return count(int(math.Round(f)))
	case f >= 10:
		return strconv.FormatFloat(math.Round(f*10)/10, 'f', -1, 64)
	case f >= 0.1:
		return strconv.FormatFloat(math.Round(f*100)/100, 'f', -1, 64)
	}
	return strconv.FormatFloat(math.Round(f*1000)/1000, 'f', -1, 64)
}

func size(bytes int64) string { return byteSize(float64(bytes)) }

func byteSize(f float64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"}
	for f >= 1024 && len(units) > 1 {
		f, units = f/1024, units[1:]
	}
	return decimal(f) + " " + units[0]
}

// amount writes an amount of one kind of resource, with a unit if it has one.
func amount(kind string, n resource.Scalar) string {
	if n != 0 && (kind == resource.Mem || kind == resource.Disk) {
		return byteSize(n.Float() * (1 << 20))
	}
	return decimal(n.Float())
}

// cpus writes a number of processors with its unit.
func cpus(n float64) string {
	if text := decimal(n); text != "1" {
		return text + " cpus"
	}
	return "1 cpu"
}

// amounts writes quantities as in "2 cpus, 4 GiB mem".
func amounts(q resource.Quantities) string {
	var parts []string
	for _, x := range q {
		name := x.Name
		if x.Amount == resource.Units(1) && (name == resource.CPUs || name == resource.GPUs) {
			name = strings.TrimSuffix(name, "s")
		}
		parts = append(parts, amount(x.Name, x.Amount)+" "+name)
	}
	return clip(200, strings.Join(parts, ", "))
}

// short writes a duration roughly, in one unit.
func short(d time.Duration) string {
	switch {
	case d < time.Minute || d > time.Minute && d < 2*time.Minute:
		return decimal(math.Round(d.Seconds())) + " s"
	case d < time.Hour:
		return decimal(math.Round(d.Minutes())) + " min"
	}
	return decimal(math.Round(d.Hours()*10)/10) + " h"
}

// shellQuote makes text one word of a command that the reader may paste into a shell.
func shellQuote(value any) string {
	text := fmt.Sprint(value)
	if text != "" && strings.Trim(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:") == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
