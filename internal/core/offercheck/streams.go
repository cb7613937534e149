package offercheck

import (
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/offer"
)

// ValidateStreams checks Task.Streams, which may be nil.
func ValidateStreams(s *offer.Streams) error {
	switch {
	case s == nil:
	case s.OutputBytes != 0 && (s.OutputBytes < offer.MinOutputBytes || s.OutputBytes > offer.MaxOutputBytes):
		return fielderr.Value("streams.outputBytes", "%d: must be zero or from %d to %d", s.OutputBytes, offer.MinOutputBytes, offer.MaxOutputBytes)
	case s.OutputFiles > offer.MaxOutputFiles:
		return fielderr.Value("streams.outputFiles", "%d: must be at most %d", s.OutputFiles, offer.MaxOutputFiles)
	}
	return nil
}
