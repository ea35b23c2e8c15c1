package config

// CheckRedis returns the error of [RedisAddress].
func CheckRedis(name, addr, password string) error {
	_, err := RedisAddress(name, addr, password)
	return err
}
