package mesosv1_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/meros-project/meros/internal/proto/mesosv1"
)

// The count of a call's objects is recursive, so it must stop where decoding would refuse the depth.
func TestReadAgentCall_StopsCountingAtTheLimitOfDepth(t *testing.T) {
	wrap := func(outer proto.Message, field protoreflect.Name, inner []byte) []byte {
		number := outer.ProtoReflect().Descriptor().Fields().ByName(field).Number()
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), inner)
	}
	readWithManyAt := func(depth int) error {
		id := bytes.Repeat(wrap(&mesosv1.ContainerID{}, "parent", nil), 1<<18)
		for range depth {
			id = wrap(&mesosv1.ContainerID{}, "parent", id)
		}
		session := wrap(&mesosv1.AgentCall_LaunchNestedContainerSession{}, "container_id", id)
		_, err := mesosv1.ReadAgentCall(mesosv1.Protobuf, wrap(&mesosv1.AgentCall{}, "launch_nested_container_session", session))
		return err
	}

	require.ErrorContains(t, readWithManyAt(1), "objects in it")
	require.ErrorContains(t, readWithManyAt(64), "recursion depth")
}
