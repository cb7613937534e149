package apply

import (
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/fieldname"
	"github.com/meros-project/meros/internal/base/phrase"
)

// A fieldReport holds a plan's warnings about the fields of definitions.
type fieldReport struct {
	Warnings      []string // of the form "FIELD: text"
	UnknownFields []spec.UnknownField
}

// noteFields passes on a server's warnings about d, whose paths may begin with prefix. One about an
// unknown field becomes a problem: a server must tolerate its clients, but a file is written by a person.
func (d *definition) noteFields(report fieldReport, prefix string) {
	unknown := phrase.UnknownInApp
	if d.kind == kindJob {
		unknown = phrase.UnknownInJob
	}

	unmatched := slices.Clone(report.UnknownFields) // each has one warning, ahead of others with its path
	for _, warning := range report.Warnings {
		path, meant, isUnknown := unknown.CutUnknown(warning)
		isSubject := func(u spec.UnknownField) bool { return strings.HasPrefix(warning, u.Path+": ") }
		if i := slices.IndexFunc(unmatched, isSubject); i >= 0 {
			path, meant, isUnknown = unmatched[i].Path, unmatched[i].Meant, true
			unmatched = slices.Delete(unmatched, i, i+1)
		}
		field := strings.TrimPrefix(path, prefix)

		switch {
		case !isUnknown:
			field, text, _ := strings.Cut(strings.TrimPrefix(warning, prefix), ": ")
			d.warn(field, "%s", text)
		case d.mayIgnore(field, meant):
			d.warn(field, "%s%s", phrase.Ignored, unknown.Suggesting(meant))
		case meant != "":
			d.problems = append(d.problems, d.problem(field, "%s", unknown.Suggesting(meant)))
		default:
			d.problems = append(d.problems, d.problem(field, "%s; remove it, or begin its name with x-", unknown))
		}
	}
}

// mayIgnore reports whether an unknown field is a comment, one of the original's, or holds a YAML
// anchor. meant is the server's suggestion, if any.
func (d *definition) mayIgnore(field, meant string) bool {
	name, v := d.find(field)
	holdsAnchor := v != nil && v.hasAnchor && !fieldname.IsNearMiss(name, meant)
	return holdsAnchor || fieldname.IsComment(name) || d.kind != kindJob && fieldname.IsOriginal(field)
}

// find returns the last key of /a/0/key or a[0].key, which may itself contain separators, and its
// value. The value is nil if the server has shortened the key.
func (d *definition) find(field string) (key string, v *value) {
	separator, rest := "/", strings.TrimPrefix(field, "/")
	if d.kind == kindJob {
		separator, rest = ".", strings.NewReplacer("[", ".", "]", "").Replace(field)
	}
	for v = d.value; ; {
		if i := slices.Index(v.keys, rest); i >= 0 {
			return rest, v.items[i]
		}
		first, after, _ := strings.Cut(rest, separator)
		if v = v.get(first); v == nil {
			return rest, nil
		}
		rest = after
	}
}
