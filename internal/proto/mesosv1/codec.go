package mesosv1

import (
	"bytes"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/meros-project/meros/internal/base/jsonlimit"
)

// A Media is one of the two forms that a message has on the wire.
type Media string

// The forms.
const (
	JSON     Media = "application/json"
	Protobuf Media = "application/x-protobuf"
)

// MediaOf reads a Content-Type; false if it is neither form.
func MediaOf(contentType string) (Media, bool) {
	base, _, err := mime.ParseMediaType(contentType)
	m := Media(base)
	return m, err == nil && (m == JSON || m == Protobuf)
}

// LastHeader returns the last value of a header. Mesos lets a repeated header replace the earlier
// ones, and mesos-go relies on that for Accept.
func LastHeader(h http.Header, name string) string {
	values := h.Values(name)
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// Accepted chooses a form by an Accept header, which may be empty; false if it allows neither.
func Accepted(header string) (Media, bool) {
	if strings.TrimSpace(header) == "" {
		return JSON, true
	}
	for _, m := range []Media{JSON, Protobuf} {
		for item := range strings.SplitSeq(header, ",") {
			base, params, err := mime.ParseMediaType(item)
			if err == nil && params["q"] != "0" && (base == string(m) || base == "*/*" || base == "application/*") {
				return m, true
			}
		}
	}
	return "", false
}

// maxMessages is how many messages a call may have in it, one in the other: an empty one takes two bytes on the wire and a hundred times that in memory.
const maxMessages = 1 << 17

// maxDepth is how deep they may be in each other. No call needs more than twenty.
const maxDepth = 32

// messagesIn counts the messages in one of protobuf's, down to where it has too many. It adds the
// entries of lists of texts and numbers to scalars; packed numbers count by their bytes.
func messagesIn(b []byte, d protoreflect.MessageDescriptor, depth int, scalars *int) (n int) {
	for len(b) > 0 && n <= maxMessages {
		number, kind, size := protowire.ConsumeTag(b)
		if size < 0 {
			return n // it will be refused
		}
		b = b[size:]
		if size = protowire.ConsumeFieldValue(number, kind, b); size < 0 {
			return n
		}
		if f := d.Fields().ByNumber(number); f != nil && f.Message() != nil && kind == protowire.BytesType {
			inner, _ := protowire.ConsumeBytes(b)
			if n++; depth > 0 {
				n += messagesIn(inner, f.Message(), depth-1, scalars)
			}
		} else if f != nil && f.IsList() {
			*scalars++
			if kind == protowire.BytesType && f.Kind() != protoreflect.StringKind && f.Kind() != protoreflect.BytesKind {
				*scalars += size
			}
		}
		b = b[size:]
	}
	return n
}

// ReadCall decodes a call of the scheduler API. Fields that are not known are passed over, as with Mesos; one that is required and missing is an error.
func ReadCall(m Media, b []byte) (*Call, error) {
	c := &Call{}
	if err := read(m, b, c); err != nil {
		return nil, fmt.Errorf("body: is not a call of the scheduler API: %w", err)
	}
	return c, nil
}

// ReadOperatorCall is ReadCall for the operator API.
func ReadOperatorCall(m Media, b []byte) (*OperatorCall, error) {
	c := &OperatorCall{}
	if err := read(m, b, c); err != nil {
		return nil, fmt.Errorf("body: is not a call of the operator API: %w", err)
	}
	if m == JSON {
		if err := checkKeys(c, b); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func read(m Media, b []byte, into proto.Message) error {
	scalars := 0
	if n := bytes.Count(b, []byte("{")); m == JSON && n > maxMessages || m == Protobuf && messagesIn(b, into.ProtoReflect().Descriptor(), maxDepth, &scalars) > maxMessages {
		return fmt.Errorf("it has more than %d objects in it", maxMessages)
	}
	if scalars > jsonlimit.MaxTotal {
		return fmt.Errorf("it has too many entries (allowed: at most %d in all lists together)", jsonlimit.MaxTotal)
	}
	if m == Protobuf {
		return proto.UnmarshalOptions{RecursionLimit: maxDepth}.Unmarshal(b, into)
	}
	if err := (jsonlimit.Limits{}).Check(b); err != nil {
		return err
	}
	return protojson.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxDepth}.Unmarshal(b, into)
}

// AppendRecord appends an event as one record: its length in bytes as a decimal number, a line feed, and the event. See Mesos' scheduler HTTP API.
func AppendRecord(dst []byte, m Media, e proto.Message) ([]byte, error) {
	var body []byte
	if m == Protobuf {
		var err error
		if body, err = proto.Marshal(e); err != nil {
			return dst, fmt.Errorf("encode an event: %w", err)
		}
	} else {
		body = appendJSON(nil, e.ProtoReflect())
	}
	dst = append(strconv.AppendInt(dst, int64(len(body)), 10), '\n')
	return append(dst, body...), nil
}
