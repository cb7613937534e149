package chronos

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/internal/lenient"
	"github.com/meros-project/meros/internal/base/fieldname"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/base/strictjson"
)

// A decoder reads the JSON of a job as the original Chronos does: a number or a boolean may be
// quoted, any scalar may stand for a string, and unknown fields are ignored unless they look misspelled.
type decoder struct {
	strict   bool // refuse what would be ignored
	warnings []string

	// unknownFields become the first warnings. Answers are cut, and must not hide a field that meros apply refuses.
	unknownFields []unknownField
}

// An unknownField is an ignored field that is no comment.
type unknownField struct {
	Path  string `json:"path"`
	Meant string `json:"meant,omitempty"` // the name of a similar field
}

func (d *decoder) job(body []byte) (Job, *Error) {
	j := NewJob("", "")
	body, problem := lenient.Clean(body)
	switch {
	case problem == nil:
	case problem.Path == "":
		return j, malformed("", "the body must be the JSON object of a job, but "+problem.Message)
	default:
		return j, malformed(strings.ReplaceAll(problem.Path[1:], "/", "."), problem.Message)
	}
	if err := d.value("", body, reflect.ValueOf(&j).Elem()); err != nil {
		return j, err
	}
	var first []string
	for _, field := range d.unknownFields {
		first = append(first, field.Path+": "+phrase.Ignored.String()+phrase.UnknownInJob.Suggesting(field.Meant))
	}
	d.warnings = append(first, d.warnings...)
	d.warnAboutCounters(&j)
	if j.Container == nil || reflect.ValueOf(*j.Container).IsZero() {
		j.Container = nil
		return j, nil
	}
	for i, raw := range j.Container.Parameters {
		if key, err := setParameter(new(lenient.Docker), raw); errors.Is(err, lenient.ErrIgnored) {
			if err := d.ignore(parameterField(i), "sets "+key+", but a task's output goes to its sandbox"); err != nil {
				return j, err
			}
		}
	}
	return j, nil
}

// warnAboutCounters names the results of past runs that a request tries to set. The original takes
// them over. They are no error in strict mode, because clients send back what they have read.
func (d *decoder) warnAboutCounters(j *Job) {
	for _, field := range []struct {
		name string
		set  bool
	}{{"successCount", j.SuccessCount != 0}, {"errorCount", j.ErrorCount != 0}, {"errorsSinceLastSuccess", j.ErrorsSinceLastSuccess != 0},
		{"lastSuccess", j.LastSuccess != ""}, {"lastError", j.LastError != ""}} {
		if field.set {
			d.warnings = append(d.warnings, field.name+": ignored: it is counted from the job's runs, and cannot be set")
		}
	}
}

func malformed(field, message string) *Error {
	return &Error{Status: http.StatusBadRequest, Field: field, Message: message}
}

func (d *decoder) ignore(field, reason string) *Error {
	if d.strict {
		return malformed(field, reason)
	}
	d.warnings = append(d.warnings, field+": "+phrase.Ignored.String()+reason)
	return nil
}

// value decodes raw into to. A null leaves the default.
func (d *decoder) value(field string, raw json.RawMessage, to reflect.Value) *Error {
	mistyped := func(want string) *Error { return malformed(field, fmt.Sprintf("is %.60s: must be %s", raw, want)) }
	switch {
	case string(raw) == "null":
		return nil
	case to.Type() == reflect.TypeFor[json.RawMessage]():
		to.SetBytes(raw)
		return nil
	}
	switch to.Kind() {
	case reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		return d.value(field, raw, to.Elem())
	case reflect.Struct:
		var fields map[string]json.RawMessage
		if json.Unmarshal(raw, &fields) != nil {
			return mistyped("an object")
		}
		return d.object(field, fields, to)
	case reflect.Slice:
		var list []json.RawMessage
		if json.Unmarshal(raw, &list) != nil {
			return mistyped("a list")
		}
		to.Set(reflect.MakeSlice(to.Type(), len(list), len(list)))
		for i := range list {
			if err := d.value(fmt.Sprintf("%s[%d]", field, i), list[i], to.Index(i)); err != nil {
				return err
			}
		}
		return nil
	}
	if want := setScalar(raw, to); want != "" {
		return mistyped(want)
	}
	return nil
}

func (d *decoder) object(path string, fields map[string]json.RawMessage, to reflect.Value) *Error {
	if f, is := to.Addr().Interface().(*Fetch); is {
		f.Extract = true
	}
	seen := map[int]bool{}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		field := strings.TrimPrefix(fmt.Sprintf("%s.%.60s", path, name), ".")
		var err *Error
		switch i := fieldIndex(to.Type(), name); {
		case i < 0 && string(fields[name]) == "null":
		case i < 0:
			err = d.unknown(field, name, fields, to.Type())
		case seen[i]:
			err = malformed(field, "appears twice in different letter case: must appear once")
		default:
			seen[i] = true
			err = d.value(field, fields[name], to.Field(i))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unknown refuses a near miss of a field that is absent, and ignores any other field. Clients send
// more fields than we know.
func (d *decoder) unknown(field, name string, siblings map[string]json.RawMessage, t reflect.Type) *Error {
	if fieldname.IsComment(name) {
		return d.ignore(field, phrase.UnknownInJob.String())
	}

	known, _ := strictjson.FieldsOf(t)
	meant := fieldname.Suggest(name, known)
	misspelled := meant != "" && fieldname.IsNearMiss(name, meant) && !hasField(siblings, meant)
	if misspelled || d.strict {
		return malformed(field, phrase.UnknownInJob.Suggesting(meant))
	}
	d.unknownFields = append(d.unknownFields, unknownField{Path: field, Meant: meant})
	return nil
}

func hasField(fields map[string]json.RawMessage, name string) bool {
	for key, value := range fields {
		if strings.EqualFold(key, name) && string(value) != "null" {
			return true
		}
	}
	return false
}

// fieldIndex finds a struct's field by its JSON name in any letter case; -1 if there is none.
func fieldIndex(t reflect.Type, name string) int {
	for i := range t.NumField() {
		if tag, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ","); tag != "" && strings.EqualFold(tag, name) {
			return i
		}
	}
	return -1
}

// setScalar sets a string, a boolean or a number. If it cannot, it returns what the value must be.
func setScalar(raw json.RawMessage, to reflect.Value) (want string) {
	var text lenient.Text
	scalar := json.Unmarshal(raw, &text) == nil
	switch to.Kind() {
	case reflect.String:
		if to.SetString(string(text)); !scalar {
			return "a string"
		}
	case reflect.Bool:
		word := strings.ToLower(string(text))
		if to.SetBool(word == "true"); word != "true" && word != "false" {
			return "true or false"
		}
	case reflect.Float64:
		n, err := strconv.ParseFloat(string(text), 64)
		if to.SetFloat(n); err != nil || !json.Valid([]byte(text)) {
			return "a number"
		}
	default:
		switch n, ok := lenient.Integer([]byte(text)); {
		case ok && to.CanInt() && !to.OverflowInt(n):
			to.SetInt(n)
		case ok && to.CanUint() && n >= 0 && !to.OverflowUint(uint64(n)):
			to.SetUint(uint64(n))
		default:
			return "a whole number within bounds"
		}
	}
	return ""
}

func parameterField(i int) string { return fmt.Sprintf("container.parameters[%d]", i) }

// setParameter applies one of Container.Parameters.
func setParameter(options *lenient.Docker, raw json.RawMessage) (key string, err error) {
	var p struct{ Key, Value lenient.Text }
	if json.Unmarshal(raw, &p) != nil {
		return string(raw), errors.New("must be an object with a key and a value")
	}
	return string(p.Key), options.Set(string(p.Key), string(p.Value))
}
