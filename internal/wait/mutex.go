package wait

// Mutex is a lock whose holder may wait for a long time. Virtual time (testing/synctest) passes
// while others wait for it, which it does not with a sync.Mutex.
type Mutex chan struct{}

// NewMutex returns an unlocked Mutex.
func NewMutex() Mutex { return NewTokens(1) }

// NewTokens returns a semaphore: a channel with n tokens, which users receive and send back.
func NewTokens(n int) chan struct{} {
	c := make(chan struct{}, n)
	for range n {
		c <- struct{}{}
	}
	return c
}

// Lock waits for the lock. To receive from the channel does the same.
func (m Mutex) Lock() { <-m }

// Unlock releases the lock.
func (m Mutex) Unlock() { m <- struct{}{} }

// TryLock takes the lock if it is free.
func (m Mutex) TryLock() bool {
	select {
	case <-m:
		return true
	default:
		return false
	}
}
