package work

import (
	"errors"
	"io"

	"github.com/meros-project/meros/master/client"
)

// atomicInput is how much input fits into any pipe at once.
const atomicInput = 4 << 10

var errInputLost = errors.New("the session was cut off by a broken connection or by fast output, and some input may not have " +
	"reached the command: this slave cannot resume input, because of its release or its runner")

// serveLossy serves a session of a slave that grants no lossless one. Such a session cuts off a slow
// reader, and drops what is on its way when it ends.
func (a *attachment) serveLossy(s *client.Session) error {
	read, ended := a.input.progress()
	allArrived := ended && !s.Stdin // as far as the slave shows: it has closed the command's input
	if read > 0 && !allArrived && !a.talk.typed {
		return errInputLost
	}

	t := a.talkFrom(read)
	if !t.raw { // on a terminal, the files would be too slow
		a.fromFiles = true
		a.files.startAfter(a.task, a.shown)
		t.out, t.errs = io.Discard, io.Discard
	}
	_, err := t.run(s)
	if err == nil || isFinal(err) {
		return err
	}

	read, ended = a.input.progress()
	atOnce := ended && read <= atomicInput // it has arrived whole or not at all, which the next session shows
	if t.raw {
		a.settled = true
		a.files.missf("the connection to the slave broke, and some input and output may be missing")
	} else if read > 0 && !atOnce {
		a.inputDoubt = true
	}
	return err
}
