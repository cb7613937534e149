package mesosv1

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
)

func TestMessagesIn_StopsAtTheLimitOfDepth(t *testing.T) {
	deep := []byte(nil)
	for range 1000 { // container ids of container ids
		deep = protowire.AppendBytes(protowire.AppendTag(nil, 2, protowire.BytesType), deep)
	}
	require.Less(t, messagesIn(deep, (&ContainerID{}).ProtoReflect().Descriptor(), maxDepth, new(int)), 2*maxDepth)
}
