//go:build !linux

package slave

import "errors"

func restrictTraversal(string, []int) error { return errors.New("ACLs need Linux") }
