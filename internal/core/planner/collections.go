package planner

// filter returns the elements that pass a test, in a new list; nil if there are none.
func filter[T any](list []T, test func(T) bool) (passed []T) {
	for _, x := range list {
		if test(x) {
			passed = append(passed, x)
		}
	}
	return passed
}

func countIf[T any](list []T, test func(T) bool) (n int) {
	for _, x := range list {
		n += count(test(x))
	}
	return n
}

// addUp returns the sum of the resources or quantities of a list's elements.
func addUp[T any, S interface{ Add(S) S }](list []T, of func(T) S) (sum S) {
	for _, x := range list {
		sum = sum.Add(of(x))
	}
	return sum
}

// cached returns the value for a key, and computes it only the first time.
func cached[K comparable, V any](m map[K]V, key K, compute func() V) V {
	value, known := m[key]
	if !known {
		value = compute()
		m[key] = value
	}
	return value
}
