package message

import "github.com/meros-project/meros/offer"

// ListVolumes asks for a page of volumes.
type ListVolumes struct {
	Serial uint64 // the answer repeats it
	From   uint32 // zero, or the Next of the page before
	offer.VolumeQuery
}

// VolumePage answers ListVolumes.
type VolumePage struct {
	Serial     uint64
	From, Next uint32 // Next is zero on the last page
	offer.VolumeList
}

func (*ListVolumes) Kind() Kind { return KindListVolumes }
func (*VolumePage) Kind() Kind  { return KindVolumePage }
