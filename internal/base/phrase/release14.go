package phrase

// Release 14 reads these phrases, and its nodes may send no other sign of the case.
const (
	// A server's error has one of these if the request may have been carried out. See package doubt.
	OutcomeUnknown fixed = "the outcome is unknown"
	CarriedOut     fixed = "carried out"
)
