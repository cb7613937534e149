// Package mesosv1 speaks the scheduler and operator APIs of Mesos 1.x: their messages in JSON and protobuf, in records, and what they mean here.
//
// The files *.pb.go are made of the *.proto ones, which hold the names and numbers of the wire (include/mesos/v1 of Mesos 1.11). After a change:
//
//	protoc -Imeros/internal/mesosv1=. --go_out=. --go_opt=module=$(go list) *.proto
//
// with Debian's protobuf-compiler and google.golang.org/protobuf/cmd/protoc-gen-go. What a client asks for and slaves cannot give is refused with the
// field's name, never left out in silence.
//
// Files and packages have the prefix "meros", because protobuf's registry is global and panics on a
// name that the importing program has too.
package mesosv1
