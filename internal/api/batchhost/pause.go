package batchhost

import "fmt"

// PausedEntry returns the entry of the launcher's store that pauses it until it is resumed. Epoch is
// the leader epoch at which the store was saved, by which the launcher recognizes the restore.
func PausedEntry(epoch uint64) (key string, value []byte) {
	return "launcher/leadership", fmt.Appendf(nil, `{"Epoch":%d,"Paused":true}`, epoch)
}
