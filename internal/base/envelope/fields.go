package envelope

import (
	"slices"
	"strconv"
	"strings"
)

// MaxFieldName bounds the result of FieldName, in bytes.
const MaxFieldName = 128

// FieldName returns the name by which a report, a problem and a Waiver know the key of a JSON object.
// It is the key itself, unless an operator could not type that.
func FieldName(key string) string {
	if key == "" || strings.ContainsFunc(key, func(r rune) bool { return !strconv.IsPrint(r) }) {
		key = strconv.Quote(key)
	}
	return Truncate(key, MaxFieldName)
}

// DeclinedField returns the field for whose lack a program has declined a call, or "". It accepts nil.
func (r *Report) DeclinedField() string {
	if r == nil || r.Fault != FaultField || r.Difference == nil || len(r.Difference.Fields) != 1 {
		return ""
	}
	if field := r.Difference.Fields[0]; field == FieldName(field) {
		return field
	}
	return ""
}

// onlyChecksFields is the Attempt of most calls, which is worth neither encoding nor decoding.
const onlyChecksFields = `{"checks_fields":true}`

// MarkChecked wraps data in an Attempt that has nothing but ChecksFields.
func MarkChecked(data []byte) []byte { return slices.Concat([]byte(magic+onlyChecksFields+"\n"), data) }
