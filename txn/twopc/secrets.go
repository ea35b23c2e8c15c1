package twopc

import "crypto/sha256"

// Secret proves that an outcome comes from the transaction's coordinator. A coordinator draws two
// for each transaction, one for its [Commit] and one for its [Abort]. It shows only the one that
// the logs have decided for. Whoever has seen that secret can replay the outcome elsewhere, but
// cannot contradict it.
//
// A third secret withdraws votes, see [Resolve]. It is shown before anything is decided, so it
// proves no outcome.
type Secret [16]byte

// SecretHash is the hash of a [Secret], which a [Prepare] carries. To find the secret from the hash
// takes some 2^128 tries.
type SecretHash [16]byte

// Hash returns the hash of the secret.
func (s *Secret) Hash() SecretHash {
	sum := sha256.Sum256(s[:])
	return SecretHash(sum[:len(SecretHash{})])
}

// SecretHashes are the hashes of a transaction's two secrets, the same at all participants.
type SecretHashes struct{ Commit, Abort SecretHash }
