package spec

import "github.com/meros-project/meros/internal/base/phrase"

// A Reader reads the definitions of one request and collects what it ignores. The zero value is
// lenient, like the original Marathon, except that it refuses a misspelled field.
type Reader struct {
	// Strict refuses a field that would otherwise be ignored.
	Strict bool
	// Replace reads a group that omits its dependencies as having none.
	Replace bool
	// Warnings name the ignored fields, at most 200, each as "PATH: reason".
	Warnings []string
	// UnknownFields are the ignored fields that may be mistakes: they are neither comments nor fields of
	// the original Marathon.
	UnknownFields []UnknownField
}

// An UnknownField is a field that no definition has.
type UnknownField struct {
	Path  string `json:"path"`
	Meant string `json:"meant,omitempty"` // the name of a similar field
}

// Within calls read, and puts path in front of the warnings and unknown fields that it adds.
func (r *Reader) Within(path string, read func()) {
	firstWarning, firstUnknown := len(r.Warnings), len(r.UnknownFields)
	read()
	for n := firstWarning; n < len(r.Warnings); n++ {
		r.Warnings[n] = path + r.Warnings[n]
	}
	for n := firstUnknown; n < len(r.UnknownFields); n++ {
		r.UnknownFields[n].Path = path + r.UnknownFields[n].Path
	}
}

// Ignore reports a field that has no effect: as an error if r is strict, and else as a warning.
func (r *Reader) Ignore(path, reason string) *Error {
	if r.Strict {
		return Invalid(path, "%s", reason)
	}
	r.warn(path, reason)
	return nil
}

func (r *Reader) warn(path, text string) {
	if len(r.Warnings) < maxProblems {
		r.Warnings = append(r.Warnings, path+": "+text)
	}
}

// warnOfUnknown has room beyond the other warnings, which must not hide a field that meros apply refuses.
func (r *Reader) warnOfUnknown(field UnknownField, reason string) {
	if len(r.Warnings) < 2*maxProblems {
		r.Warnings = append(r.Warnings, field.Path+": "+phrase.Ignored.String()+reason)
		r.UnknownFields = append(r.UnknownFields, field)
	}
}

// ignored reports a field that is left out while a definition is read.
func (c *checker) ignored(path, reason string) {
	if c.reader.Strict {
		c.add(path, "%s", reason)
	} else {
		c.reader.Ignore(path, phrase.Ignored.String()+reason)
	}
}

// ReadApp is [Reader.App] in strict mode.
func ReadApp(base *App, group string, body []byte) (Change, *Error) {
	return (&Reader{Strict: true}).App(base, group, body)
}
