package spec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/internal/lenient"
	"github.com/meros-project/meros/internal/base/fieldname"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer/resource"
)

// MaxBody is how many bytes of JSON are read at once.
const MaxBody = 2 << 20

// An object is a JSON object that is read field by field; what is left over at the end is unknown.
type object struct {
	*checker
	path   string
	fields map[string]json.RawMessage
	known  []string // for the error
	given  []string // the known fields that were there
}

// open reads the outermost object.
func (c *checker) open(body []byte) (object, bool) {
	if len(body) > MaxBody {
		c.add("", "has %d bytes, must have at most %d", len(body), MaxBody)
		return object{checker: c}, false
	}
	body, bad := lenient.Clean(body)
	if bad != nil {
		c.add(bad.Path, "%s", bad.Message)
		return object{checker: c}, false
	}
	return c.object("", body)
}

func (c *checker) object(path string, raw json.RawMessage) (object, bool) {
	o := object{checker: c, path: path}
	var fields map[string]view
	if err := json.Unmarshal(raw, &fields); err != nil || fields == nil {
		c.add(path, "is %s, must be an object", shown(raw))
		return o, false
	}
	o.fields = make(map[string]json.RawMessage, len(fields))
	for name, value := range fields {
		o.fields[name] = json.RawMessage(value)
	}
	return o, true
}

// A view is a value inside the text that json.Unmarshal was given. A json.RawMessage would copy the
// body once for each level of nesting.
type view []byte

// UnmarshalJSON implements json.Unmarshaler.
func (v *view) UnmarshalJSON(raw []byte) error {
	*v = slices.Clip(raw)
	return nil
}

// shown is the beginning of a value, for errors.
func shown(raw json.RawMessage) string {
	s := strings.TrimSpace(string(raw))
	if len(s) > 60 {
		return s[:60] + "..."
	}
	return s
}

// take takes a field out; null means absent.
func (o *object) take(name string) (json.RawMessage, bool) {
	o.known = append(o.known, name)
	raw, there := o.fields[name], o.has(name)
	if there {
		o.given = append(o.given, name)
	}
	delete(o.fields, name)
	return raw, there
}

// has reports whether a field is there that was not read yet.
func (o *object) has(name string) bool {
	raw, there := o.fields[name]
	return there && string(bytes.TrimSpace(raw)) != "null"
}

// hasOnly reports whether a field is the only one left, apart from id.
func (o *object) hasOnly(name string) bool {
	for other := range o.fields { // map order does not affect the result
		if other != name && other != "id" && o.has(other) {
			return false
		}
	}
	return o.has(name)
}

// read reads a field into to, if it is there.
func read[T any](o *object, name string, to *T, want string) bool {
	raw, there := o.take(name)
	if !there {
		return false
	}
	var value T
	if json.Unmarshal(raw, &value) != nil && json.Unmarshal(lenient.Unquote(raw), &value) != nil {
		o.add(o.path+"/"+name, "is %s, must be %s", shown(raw), want)
		return false
	}
	*to = value
	return true
}

func (o *object) text(name string, to *string) bool { return read(o, name, to, "a string") }
func (o *object) flag(name string, to *bool) bool   { return read(o, name, to, "true or false") }

// upper and lower read the name of an enum value in any letter case.
func (o *object) upper(name string, to *string) {
	o.text(name, to)
	*to = strings.ToUpper(*to)
}

func (o *object) lower(name string, to *string) {
	o.text(name, to)
	*to = strings.ToLower(*to)
}

// directory reads a path that may end with a slash.
func (o *object) directory(name string, to *string) {
	if o.text(name, to) && *to != "/" {
		*to = strings.TrimSuffix(*to, "/")
	}
}

// urlPath reads the path of an HTTP check, which may lack its first slash.
func (o *object) urlPath(to *string) {
	if o.text("path", to) && *to != "" && (*to)[0] != '/' {
		*to = "/" + *to
	}
}

// A whole is an int in any of JSON's notations.
type whole int

func (w *whole) UnmarshalJSON(raw []byte) error {
	n, ok := lenient.Integer(lenient.Unquote(raw))
	if !ok || n > math.MaxInt || n < math.MinInt {
		return errors.New("not a whole number")
	}
	*w = whole(n)
	return nil
}

func (o *object) integer(name string, to *int) bool {
	return read(o, name, (*whole)(to), "a whole number")
}

func (o *object) integers(name string, to *[]int) bool {
	var list []whole
	if !read(o, name, &list, "a list of whole numbers") {
		return false
	}
	*to = make([]int, len(list))
	for i, n := range list {
		(*to)[i] = int(n)
	}
	return true
}

// An amount is a resource amount, rounded to thousandths as Mesos does. One that would be
// rounded to nothing is an error.
type amount resource.Scalar

func (a *amount) UnmarshalJSON(raw []byte) error {
	if (*resource.Scalar)(a).UnmarshalJSON(raw) == nil {
		return nil
	}
	var f float64
	if err := json.Unmarshal(raw, &f); err != nil {
		return err
	}
	rounded, err := resource.FromFloat(f)
	if err == nil && rounded == 0 && f != 0 {
		err = errors.New("rounds to zero")
	}
	*a = amount(rounded)
	return err
}

func (o *object) amount(name string, to *resource.Scalar) {
	read(o, name, (*amount)(to), "0 or a number from 0.001 to "+resource.MaxScalar.String())
}

func plain(list []lenient.Text) []string {
	out := make([]string, len(list))
	for i, t := range list {
		out[i] = string(t)
	}
	return out
}

func (o *object) texts(name string, to *[]string) bool {
	var list []lenient.Text
	if !read(o, name, &list, "a list of strings") {
		return false
	}
	*to = plain(list)
	return true
}

func (o *object) labels(name string, to *map[string]string) {
	var all map[string]lenient.Text
	if read(o, name, &all, "an object of strings") {
		*to = make(map[string]string, len(all))
		for key, value := range all { // into a map again
			(*to)[key] = string(value)
		}
	}
}

// number reads one that is neither negative nor beyond float64.
func (o *object) number(name string, to *float64) bool { return read(o, name, to, "a number") }

// child reads an object inside of this one.
func (o *object) child(name string, f func(*object)) bool {
	raw, there := o.take(name)
	if !there {
		return false
	}
	inner, ok := o.object(o.path+"/"+name, raw)
	if ok {
		f(&inner)
		inner.close()
	}
	return ok
}

// list reads a list, one raw value at a time.
func (o *object) list(name string, f func(path string, raw json.RawMessage)) bool {
	raw, there := o.take(name)
	if !there {
		return false
	}
	var all []view
	if err := json.Unmarshal(raw, &all); err != nil {
		o.add(o.path+"/"+name, "is %s, must be a list", shown(raw))
		return false
	}
	for i, one := range all {
		if len(o.problems) == maxProblems { // no more are told
			break
		}
		f(o.path+"/"+name+"/"+strconv.Itoa(i), json.RawMessage(one))
	}
	return true
}

// objects reads a list of objects.
func (o *object) objects(name string, f func(*object)) bool {
	return o.list(name, func(path string, raw json.RawMessage) {
		if inner, ok := o.object(path, raw); ok {
			f(&inner)
			inner.close()
		}
	})
}

// ignore leaves out what is said to clients and means nothing when it comes back.
func (o *object) ignore(names ...string) {
	for _, n := range names {
		delete(o.fields, n)
	}
}

// noEffect leaves out a setting of the original that changes nothing here, with a warning. Unlike an
// unknown field, it is accepted in strict mode too.
func (o *object) noEffect(name, reason string) {
	if _, there := o.take(name); there {
		o.reader.warn(o.path+"/"+name, "ignored: "+reason)
	}
}

// close reports the fields that were not read; null means absent here too.
func (o *object) close() {
	left := make([]string, 0, len(o.fields))
	for name := range o.fields {
		if o.has(name) {
			left = append(left, name)
		}
	}
	slices.Sort(left)
	for _, name := range left {
		o.unknown(name)
	}
}

// unknown refuses a near miss of a field that is absent, and ignores any other field. Clients send
// more fields than we know.
func (o *object) unknown(name string) {
	path := o.path + "/" + name
	if len(name) > 60 {
		path = o.path + "/" + name[:60] + "..."
	}
	if fieldname.IsComment(name) || fieldname.IsOriginal(path) {
		o.ignored(path, phrase.UnknownInApp.String())
		return
	}

	meant := fieldname.Suggest(name, o.known)
	reason := phrase.UnknownInApp.Suggesting(meant)
	misspelled := meant != "" && fieldname.IsNearMiss(name, meant) && !slices.Contains(o.given, meant)
	if misspelled || o.reader.Strict {
		o.add(path, "%s", reason)
		return
	}
	o.reader.warnOfUnknown(UnknownField{Path: path, Meant: meant}, reason)
}

// checkFields reports the unknown fields of an object that encoding/json reads, in any letter case.
func (o *object) checkFields(path string, raw json.RawMessage, known ...string) {
	inner := object{checker: o.checker, path: o.path + "/" + path, known: known}
	_ = json.Unmarshal(raw, &inner.fields) // its reader reports what is no object
	for name := range inner.fields {       // map order does not affect the result
		if i := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, name) }); i >= 0 {
			inner.given = append(inner.given, known[i])
			delete(inner.fields, name)
		}
	}
	inner.close()
}

// secrets reads the secrets of an app or a pod.
func (o *object) secrets(to *map[string]Secret) {
	var all map[string]json.RawMessage
	_ = json.Unmarshal(o.fields["secrets"], &all) // read reports what is wrong
	for _, name := range slices.Sorted(maps.Keys(all)) {
		o.checkFields("secrets/"+name, all[name], "source", "owner", "mode", "onChange")
	}
	read(o, "secrets", to, `an object such as {"password":{"source":"/db/password"}}`)
}

// A Value of an environment is a text, or names one of the app's secrets.
type Value struct {
	Text   string
	Secret string
}

// MarshalJSON writes a string, or an object that names the secret.
func (v Value) MarshalJSON() ([]byte, error) {
	if v.Secret != "" {
		return json.Marshal(struct {
			Secret string `json:"secret"`
		}{v.Secret})
	}
	return json.Marshal(v.Text)
}

// environment reads variables.
func (o *object) environment(name string, to *map[string]Value) {
	raw, there := o.take(name)
	if !there {
		return
	}
	inner, ok := o.object(o.path+"/"+name, raw)
	if !ok {
		return
	}
	out := make(map[string]Value, len(inner.fields))
	for _, n := range sortedKeys(inner.fields) {
		var v Value
		path := fmt.Sprintf("%s/%s", inner.path, n)
		if err := json.Unmarshal(inner.fields[n], (*lenient.Text)(&v.Text)); err != nil {
			secret, ok := o.object(path, inner.fields[n])
			if !ok {
				continue
			}
			if !secret.text("secret", &v.Secret) || v.Secret == "" {
				o.add(path, "must be a string, or an object with the name of a secret")
			}
			secret.close()
		}
		out[n] = v
	}
	*to = out
}
