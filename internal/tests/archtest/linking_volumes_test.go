package archtest

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLinking_TheClientOfVolumesIsLightAndOptional(t *testing.T) {
	files := tree(t)
	require.NotEmpty(t, reaches(files, "cmd/meros", "master/volumes"))
	assert.Empty(t, reaches(files, "", "master/volumes"))
	assert.Empty(t, reaches(files, "master/volumes", "framework/marathon/spec"))
}
