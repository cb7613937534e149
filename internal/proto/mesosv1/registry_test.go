package mesosv1_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// A program with a scheduler.proto or a package mesos.v1 of its own must not panic before main.
func TestRegistry_NamesAreOurs(t *testing.T) {
	protoregistry.GlobalFiles.RangeFiles(func(f protoreflect.FileDescriptor) bool {
		assert.Regexp(t, `^(meros/internal|google/protobuf)/`, f.Path())
		assert.Regexp(t, `^(meros\.internal\.|google\.protobuf)`, f.Package())
		return true
	})
}
