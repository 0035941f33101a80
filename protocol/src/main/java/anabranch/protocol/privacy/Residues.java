// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import java.math.BigInteger;
import java.util.List;
import java.util.function.IntToLongFunction;

/** Recovers a signed integer from its residues, by the Chinese remainder theorem. */
final class Residues {
  private final BigInteger modulus;
  private final List<BigInteger> basis;

  Residues(List<Masks> words) {
    List<BigInteger> primes = words.stream().map(word -> BigInteger.valueOf(word.prime())).toList();
    modulus = primes.stream().reduce(BigInteger.ONE, BigInteger::multiply);
    basis =
        primes.stream()
            .map(prime -> {
              BigInteger others = modulus.divide(prime);
              return others.multiply(others.modInverse(prime));
            })
            .toList();
  }

  /** The residues need not be reduced. */
  BigInteger combine(IntToLongFunction residueOfWord) {
    BigInteger number = BigInteger.ZERO;
    for (int word = 0; word < basis.size(); word++) {
      number =
          number.add(basis.get(word).multiply(BigInteger.valueOf(residueOfWord.applyAsLong(word))));
    }
    number = number.mod(modulus);
    return number.shiftLeft(1).compareTo(modulus) > 0 ? number.subtract(modulus) : number;
  }
}
