package runloop

// Fields returns the pairs of key and value whose value is not empty, as arguments for a logger.
// The notes of a core have a fixed set of fields, of which most events use few.
func Fields(pairs ...string) []any {
	args := make([]any, 0, len(pairs))
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			args = append(args, pairs[i], pairs[i+1])
		}
	}
	return args
}
