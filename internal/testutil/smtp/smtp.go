// Package smtp is a mail server for tests: it takes what it is given and keeps it.
package smtp

import (
	"bufio"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"strings"
)

// Open listens on loopback and returns where. Each mail comes out of the channel as the client has said it, line by line, from its greeting to its QUIT. With
// secure, TLS is spoken from the first byte, and a login is asked for, whose user and password come as a line LOGIN USER PASSWORD. Close ends it; then no
// mail comes any more.
func Open(secure *tls.Config) (address string, mails <-chan string, closed func(), err error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, nil, err
	}
	address = ln.Addr().String()
	if secure != nil {
		ln = tls.NewListener(ln, secure)
	}
	out := make(chan string, 100)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			if mail := serve(conn, secure != nil); mail != "" {
				out <- mail
			}
		}
	}()
	return address, out, func() { _ = ln.Close(); <-done }, nil
}

// serve returns what was said, or nothing if the client has gone before its QUIT.
func serve(conn net.Conn, login bool) string {
	defer conn.Close()
	var said strings.Builder
	fmt.Fprint(conn, "220 here\r\n")
	data := false
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		line := lines.Text()
		if secret, is := strings.CutPrefix(line, "AUTH PLAIN "); is {
			plain, _ := base64.StdEncoding.DecodeString(secret)
			line = "LOGIN" + strings.ReplaceAll(string(plain), "\x00", " ")
		}
		said.WriteString(line + "\n")
		switch {
		case data:
			if line == "." {
				data = false
				fmt.Fprint(conn, "250 taken\r\n")
			}
		case strings.HasPrefix(line, "EHLO") && login:
			fmt.Fprint(conn, "250-here\r\n250 AUTH PLAIN\r\n")
		case strings.HasPrefix(line, "LOGIN"):
			fmt.Fprint(conn, "235 welcome\r\n")
		case line == "DATA":
			data = true
			fmt.Fprint(conn, "354 go on\r\n")
		case line == "QUIT":
			fmt.Fprint(conn, "221 bye\r\n")
			return said.String()
		default:
			fmt.Fprint(conn, "250 ok\r\n")
		}
	}
	return ""
}
