package wait

// Mutex is a lock whose holder may wait for a long time. Virtual time (testing/synctest) passes
// while others wait for it, which it does not with a sync.Mutex.
type Mutex chan struct{}

// NewMutex returns an unlocked Mutex.
func NewMutex() Mutex { return make(Mutex, 1) }

// Lock waits for the lock.
func (m Mutex) Lock() { m <- struct{}{} }

// Unlock releases the lock.
func (m Mutex) Unlock() { <-m }

// TryLock takes the lock if it is free.
func (m Mutex) TryLock() bool {
	select {
	case m <- struct{}{}:
		return true
	default:
		return false
	}
}
