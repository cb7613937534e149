//go:build integration

package slips

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// A request may have variables such as $TASK, which a world fills in.
type request struct {
	method, path string
	query        []string // NAME=VALUE
	body         string
	dryRun       bool
	malformed    bool // its query does not parse
}

func parseRequest(line string) (r request) {
	words := append(strings.SplitN(line, " ", 3), "")
	path, query, hasQuery := strings.Cut(words[1], "?")
	r = request{method: words[0], path: path, body: words[2]}
	if hasQuery {
		r.query = strings.Split(query, "&")
	}
	return r
}

func (r request) target() string {
	return strings.TrimSuffix(r.path+"?"+strings.Join(r.query, "&"), "?")
}

func (r request) String() string {
	return strings.TrimSpace(r.method + " " + r.target() + " " + r.body)
}

func (r request) withSegment(n int, instead ...string) request {
	r.path = strings.Join(slices.Replace(strings.Split(r.path, "/"), n, n+1, instead...), "/")
	return r
}

func (r request) withParameter(n int, instead ...string) request {
	r.query = slices.Replace(slices.Clone(r.query), n, n+1, instead...)
	return r
}

func (r request) adding(parameter string) request {
	r.query = append(slices.Clip(r.query), parameter)
	return r
}

// fields is nil if the body is neither empty nor a JSON object.
func (r request) fields() (fields map[string]any) {
	_ = json.Unmarshal([]byte(cmp.Or(r.body, "{}")), &fields)
	return fields
}

// withField removes the field if value is nil.
func (r request) withField(name string, value any) request {
	fields := r.fields()
	if fields == nil {
		return r
	}
	fields[name] = value
	if value == nil {
		delete(fields, name)
	}
	body, _ := json.Marshal(fields)
	r.body = string(body)
	return r
}

func misspelt(word string) string { return "x" + word }

func (r request) slips() []request {
	return slices.Concat(r.dryRuns(), r.pathSlips(), r.querySlips(), r.strayCharacters(), r.bodySlips())
}

func (r request) dryRuns() (all []request) {
	for _, p := range []string{"dryRun=true", "dry_run=true", "dry-run", "DRYRUN=1", "dryRun=", "dryRun=false&dryRun=true", "dry_run=false&dry_run=true"} {
		all = append(all, r.adding(p))
	}
	if r.fields() != nil {
		all = append(all, r.withField("dryRun", true))
	}
	for i := range all {
		all[i].dryRun = true
	}
	return all
}

func (r request) pathSlips() (all []request) {
	for n, s := range strings.Split(r.path, "/") {
		if s == "" {
			continue
		}
		all = append(all, r.withSegment(n, ""), r.withSegment(n, misspelt(s)), r.withSegment(n, s, s), r.withSegment(n).adding("id="+s))
		if f := r.fields(); f != nil && f["id"] == nil {
			all = append(all, r.withSegment(n).withField("id", s))
		}
	}
	return all
}

func (r request) querySlips() (all []request) {
	for n, p := range r.query {
		name, value, _ := strings.Cut(p, "=")
		without := r.withParameter(n)
		inPath := without
		inPath.path += "/" + value
		all = append(all, r.withParameter(n, name+"="), r.withParameter(n, misspelt(p)), r.withParameter(n, name+"="+misspelt(value)),
			r.withParameter(n, p, p), r.withParameter(n, name+"=", p), inPath)
		if r.fields() != nil {
			all = append(all, without.withField(name, value))
		}
	}
	return all
}

// strayCharacters spoils each parameter, and adds a spoilt one, so that routes without any are tried too.
func (r request) strayCharacters() (all []request) {
	for _, stray := range []string{";", "%"} {
		all = append(all, r.adding("name=50"+stray))
		for n, p := range r.query {
			all = append(all, r.withParameter(n, p+stray))
		}
	}
	for i := range all {
		all[i].malformed = true
	}
	return all
}

func (r request) bodySlips() (all []request) {
	fields := r.fields()
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		without := r.withField(name, nil)
		all = append(all, r.withField(name, ""), without.withField(misspelt(name), fields[name]))
		if text, is := fields[name].(string); is && !strings.Contains(text, " ") {
			inPath := without
			inPath.path += "/" + text
			all = append(all, r.withField(name, misspelt(text)), without.adding(name+"="+text), inPath)
		}
	}
	return all
}
