package masterhttp

import (
	"bufio"
	"encoding/json"
	"net/http"
)

// A document is a JSON object that is sent while it is made: that of a large cluster is never in memory as a whole.
type document struct {
	out   *bufio.Writer
	json  *json.Encoder // into out
	bare  bool          // what comes next needs no comma before it
	fault error         // the first; what follows is for nobody
}

func newDocument(w http.ResponseWriter) *document {
	w.Header().Set("Content-Type", "application/json")
	d := &document{out: bufio.NewWriterSize(w, 32<<10), bare: true}
	d.json = json.NewEncoder(d.out)
	d.open('{')
	return d
}

// close ends the answer. One that is not whole must not look as if it were.
func (d *document) close() {
	d.shut('}')
	d.did(d.out.Flush())
	if d.fault != nil {
		panic(http.ErrAbortHandler)
	}
}

func (d *document) did(err error) {
	if d.fault == nil {
		d.fault = err
	}
}

func (d *document) open(bracket byte) {
	d.comma()
	d.did(d.out.WriteByte(bracket))
	d.bare = true
}

func (d *document) shut(bracket byte) {
	d.did(d.out.WriteByte(bracket))
	d.bare = false
}

func (d *document) comma() {
	if !d.bare {
		d.did(d.out.WriteByte(','))
	}
	d.bare = false
}

func (d *document) value(v any) {
	d.comma()
	d.did(d.json.Encode(v))
}

func (d *document) field(name string, v any) {
	d.name(name)
	d.value(v)
}

func (d *document) name(name string) {
	d.value(name)
	d.did(d.out.WriteByte(':'))
	d.bare = true
}

// fields adds those of a struct to the object at hand.
func (d *document) fields(v any) {
	b, err := json.Marshal(v)
	d.did(err)
	if len(b) > len("{}") {
		d.comma()
		_, err = d.out.Write(b[1 : len(b)-1])
		d.did(err)
	}
}

// list adds a field whose values f makes, one by one, for as long as there is somebody to read them.
func (d *document) list(name string, f func(add func(v any) bool)) {
	d.name(name)
	d.open('[')
	f(func(v any) bool {
		d.value(v)
		return d.fault == nil
	})
	d.shut(']')
}
