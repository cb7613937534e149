package integrity

import (
	"encoding/json"
	"io"
	"os"
)

// maxJSON is the size limit of a file that ReadJSON accepts.
const maxJSON = 64 << 10

// ReadJSON decodes the file at path into v and reports whether it had a checksum. A wrong checksum,
// malformed JSON and a size above 64 KiB are damage. Errors of the file system are returned as is.
func ReadJSON(path string, v any) (sealed bool, err error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxJSON+1))
	if err != nil {
		return false, err
	}
	if len(content) > maxJSON {
		return false, Damaged(path, "it has more than %d bytes", maxJSON)
	}
	doc, sealed, err := UnsealJSON(path, content)
	if err != nil {
		return sealed, err
	}
	if err := json.Unmarshal(doc, v); err != nil {
		return sealed, Damaged(path, "%v", err)
	}
	return sealed, nil
}

// MarshalJSON returns v as one sealed line of JSON.
func MarshalJSON(v any) ([]byte, error) {
	doc, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return SealJSON(append(doc, '\n')), nil
}
