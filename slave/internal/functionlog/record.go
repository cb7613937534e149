package functionlog

import (
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/lazy"
)

// A record is a whole line of one of slog's handlers, read back.
type record struct {
	time    time.Time // zero if the line has none with a zone
	level   slog.Level
	message string
	attrs   []slog.Attr
}

// maxGroupDepth is how deeply JSON objects become groups. Deeper ones are forwarded as JSON.
const maxGroupDepth = 8

var (
	oneAttr  = lazy.Regexp(`(` + logWord + `)=(` + logWord + `)`)
	textLine = lazy.Regexp(`^` + logAttr + `(?: ` + logAttr + `)*$`)
	// defaultLine matches a line of the default handler, whose time has no zone.
	defaultLine = lazy.Regexp(`^\d{4}/\d\d/\d\d \d\d:\d\d:\d\d(?:\.\d+)? ((?:DEBUG|INFO|WARN|ERROR)(?:[+-]\d+)?) (.*)$`)
	// The default handler does not quote the message. It ends before the attributes of task.Logger, or
	// else before the words at the line's end that have the form of attributes.
	messageAndCall  = lazy.Regexp(`^(.*)( ` + logCall + `(?: ` + logAttr + `)*)$`)
	messageAndAttrs = lazy.Regexp(`^(.*?)((?: ` + logAttr + `)*)$`)
)

// parseRecord reports whether text is a line of slog's default, text or JSON handler.
func parseRecord(text string) (record, bool) {
	if strings.HasPrefix(text, "{") {
		return recordOf(jsonAttrs(text, maxGroupDepth))
	}
	if m := defaultLine().FindStringSubmatch(text); m != nil {
		parts := messageAndCall().FindStringSubmatch(m[2])
		if parts == nil {
			parts = messageAndAttrs().FindStringSubmatch(m[2])
		}
		r := record{message: parts[1], attrs: textAttrs(parts[2])}
		return r, r.level.UnmarshalText([]byte(m[1])) == nil
	}
	if textLine().MatchString(text) {
		return recordOf(textAttrs(text))
	}
	return record{}, false
}

// recordOf takes the message, the level and the time out of a line's attributes. It needs a message.
func recordOf(attrs []slog.Attr) (r record, ok bool) {
	take := func(key string, parse func(value string) bool) bool {
		i := slices.IndexFunc(attrs, func(a slog.Attr) bool { return a.Key == key })
		if i < 0 || attrs[i].Value.Kind() != slog.KindString || !parse(attrs[i].Value.String()) {
			return false
		}
		attrs = slices.Delete(attrs, i, i+1)
		return true
	}
	take(slog.TimeKey, func(value string) bool { return r.time.UnmarshalText([]byte(value)) == nil })
	take(slog.LevelKey, func(value string) bool { return r.level.UnmarshalText([]byte(value)) == nil })
	ok = take(slog.MessageKey, func(value string) bool {
		r.message = value
		return true
	})
	r.attrs = attrs
	return r, ok
}

// textAttrs reads KEY=VALUE pairs. The format has no types, so all values are strings.
func textAttrs(text string) (attrs []slog.Attr) {
	for _, m := range oneAttr().FindAllStringSubmatch(text, -1) {
		attrs = append(attrs, slog.String(unquoteLogValue(m[1]), unquoteLogValue(m[2])))
	}
	return attrs
}

// jsonAttrs returns an object's members in their order, or nil if the text is not valid JSON.
func jsonAttrs(object string, depth int) (attrs []slog.Attr) {
	if !json.Valid([]byte(object)) {
		return nil
	}
	d := json.NewDecoder(strings.NewReader(object))
	_, _ = d.Token() // the opening brace
	for d.More() {
		token, _ := d.Token()
		key, _ := token.(string)
		var raw json.RawMessage
		if d.Decode(&raw) != nil {
			return nil
		}

		value := jsonValue(raw)
		// Handlers inline a group without a key, which could bring in a reserved one, and drop an
		// empty group.
		if raw[0] == '{' && key != "" && depth > 0 {
			if members := jsonAttrs(string(raw), depth-1); len(members) > 0 {
				value = slog.GroupValue(members...)
			}
		}
		attrs = append(attrs, slog.Attr{Key: key, Value: value})
	}
	return attrs
}

// jsonValue gives a scalar its type. Anything else, and a number that a type would round, stays JSON.
func jsonValue(raw json.RawMessage) slog.Value {
	var (
		text    string
		truth   bool
		integer int64
		number  float64
	)
	fits := func(into any) bool { return string(raw) != "null" && json.Unmarshal(raw, into) == nil }
	switch {
	case fits(&text):
		return slog.StringValue(text)
	case fits(&truth):
		return slog.BoolValue(truth)
	case fits(&integer):
		return slog.Int64Value(integer)
	case strings.ContainsAny(string(raw), ".eE") && fits(&number):
		return slog.Float64Value(number)
	}
	return slog.AnyValue(raw)
}
