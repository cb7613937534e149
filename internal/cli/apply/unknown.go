package apply

import (
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/fieldname"
	"github.com/meros-project/meros/internal/base/phrase"
)

// noteWarning passes on a server's warning about d, of the form "FIELD: text". One about an unknown
// field becomes a problem: a server must tolerate its clients, but a file is written by a person.
func (d *definition) noteWarning(warning string) {
	unknown := fieldname.UnknownInApp
	if d.kind == kindJob {
		unknown = fieldname.UnknownInJob
	}
	field, reason, _ := phrase.Ignored.Cut(warning)
	field = strings.TrimSuffix(field, ": ")
	hint, isUnknown := strings.CutPrefix(reason, unknown)

	switch {
	case !isUnknown:
		field, text, _ := strings.Cut(warning, ": ")
		d.warn(field, "%s", text)
	case d.mayIgnore(field, hint):
		d.warn(field, "%s%s", phrase.Ignored, reason)
	case hint != "":
		d.problems = append(d.problems, d.problem(field, "%s%s", unknown, hint))
	default:
		d.problems = append(d.problems, d.problem(field, "%s; remove it, or begin its name with x-", unknown))
	}
}

// mayIgnore reports whether an unknown field is a comment, one of the original's, or holds a YAML
// anchor. hint is the server's suggestion, if any.
func (d *definition) mayIgnore(field, hint string) bool {
	name, v := d.find(field)
	meant := strings.TrimSuffix(phrase.DidYouMean.Replace(hint, ""), "?")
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
