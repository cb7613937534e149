// Package userprogram is a user's code in the test of pairs: functions, controllers, and a node that
// serves them. The test links it into the meros command of this tree and of an older release, so it
// may use only released API.
package userprogram

import (
	"log"
	"net"
	"os"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/slave"
)

// Supervise takes the place of slave.Supervise in the command's main. It adds the functions, and
// the commands "node", "app" and "echo".
func Supervise(slave.Funcs) {
	slave.Supervise(task.Funcs(Script, double))
	if len(os.Args) < 2 {
		return
	}
	switch os.Args[1] {
	case "node":
		log.Fatal(runNode(os.Args[2:]))
	case "app":
		log.Fatal(runApp(os.Args[2]))
	case "echo":
		log.Fatal(serveEcho(":" + os.Getenv("PORT0")))
	}
}

// serveEcho accepts TCP connections and returns UDP datagrams. Like most servers, it is bound to no
// particular address.
func serveEcho(address string) error {
	streams, err := net.Listen("tcp4", address)
	if err != nil {
		return err
	}
	datagrams, err := net.ListenPacket("udp4", address)
	if err != nil {
		return err
	}
	go func() {
		for {
			conn, err := streams.Accept()
			if err != nil {
				log.Fatal(err)
			}
			_ = conn.Close()
		}
	}()
	buffer := make([]byte, 512)
	for {
		n, from, err := datagrams.ReadFrom(buffer)
		if err != nil {
			return err
		}
		_, _ = datagrams.WriteTo(buffer[:n], from) // the client asks again
	}
}
