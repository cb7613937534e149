// Package bom handles the byte order mark of bytes that must not be decoded: a key, which would
// change, and the body of a request, whose limits were checked before. For files, see textfile.
package bom

// Trim drops the byte order mark of UTF-8, and changes nothing else.
func Trim[T ~string | ~[]byte](text T) T {
	const mark = "\ufeff"
	if begins(text, mark) {
		return text[len(mark):]
	}
	return text
}

// IsUTF16 reports whether text begins with a byte order mark of UTF-16.
func IsUTF16(text []byte) bool { return begins(text, "\xff\xfe") || begins(text, "\xfe\xff") }

func begins[T ~string | ~[]byte](text T, mark string) bool {
	return len(text) >= len(mark) && string(text[:len(mark)]) == mark
}
