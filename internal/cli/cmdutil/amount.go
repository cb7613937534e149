package cmdutil

import "github.com/meros-project/meros/offer/resource"

// ParseAmount reads a number in any form that a list of resources allows, such as ".5" and "1e3".
func ParseAmount(text string) (n resource.Scalar, err error) {
	if text == "null" { // JSON would take it for zero
		return resource.ParseScalar(text)
	}
	err = n.UnmarshalJSON([]byte(text))
	return n, err
}
