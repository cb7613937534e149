//go:build !linux

package volumes

import "errors"

func restrictTraversal(string, []int) error { return errors.New("ACLs need Linux") }
