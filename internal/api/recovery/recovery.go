// Package recovery has what masters and clients agree on about reads just after an election. A new
// leader learns of tasks and APIs only as slaves and frameworks return, so until then it cannot say
// that one does not exist.
package recovery

import "time"

// Header, in a request, asks for status 503 in place of an answer that may be incomplete. That
// response has the header too, and its message says what the leader waits for.
const Header = "Meros-Await-Recovery"

// Window is how long after its election a leader waits. It is twice the longest pause between a
// framework's attempts to connect, and short because a dead node delays commands for all of it.
const Window = 10 * time.Second
